package lock

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Queue is a queue of jobs.
type Queue struct {
	Workers       int    `json:"workers,omitempty"`
	Limit         int    `json:"limit,omitempty"`
	Rate          string `json:"rate,omitempty"`
	DeadRetention string `json:"dead_retention,omitempty"`

	CancelledRetention string `json:"cancelled_retention,omitempty"`
}

// Job is one version of a job.
type Job struct {
	GoName      string           `json:"go_name"`
	Queue       string           `json:"queue"`
	Args        map[string]Field `json:"args,omitempty"`
	Result      map[string]Field `json:"result,omitempty"`
	Transaction bool             `json:"transaction"`
	Isolation   string           `json:"isolation,omitempty"`
	Timeout     string           `json:"timeout,omitempty"`
	Retry       *Retry           `json:"retry,omitempty"`
	Key         string           `json:"key,omitempty"`
	SharedKey   bool             `json:"shared_key,omitempty"`
	OnFailure   string           `json:"on_failure,omitempty"`
	UniqueBy    []string         `json:"unique_by,omitempty"`
	UniqueWhile string           `json:"unique_while,omitempty"` // "" if the job is not unique
	Priority    string           `json:"priority"`
	Retention   string           `json:"retention,omitempty"`
	Schedule    string           `json:"schedule,omitempty"`
	Emits       []string         `json:"emits,omitempty"` // events and jobs, sorted
	Deprecated  string           `json:"deprecated,omitempty"`
	OnDead      *DeathHandler    `json:"on_dead,omitempty"`
}

// DeathHandler is a job's on_dead handler, which runs when the job has failed for good.
type DeathHandler struct {
	Emits []string `json:"emits,omitempty"` // events and jobs, sorted
}

// Endpoint is an idempotent endpoint. Lists are sorted.
type Endpoint struct {
	GoName           string                   `json:"go_name"`
	Scope            string                   `json:"scope"`
	Key              string                   `json:"key"`
	OptionalKey      bool                     `json:"optional_key,omitempty"`
	TTL              string                   `json:"ttl"`
	Ignore           []string                 `json:"ignore,omitempty"` // by JSON names
	Wait             string                   `json:"wait,omitempty"`
	Isolation        string                   `json:"isolation,omitempty"`
	Timeout          string                   `json:"timeout"`
	MaxRequestBytes  int                      `json:"max_request_bytes"`
	MaxResponseBytes int                      `json:"max_response_bytes"`
	Headers          []string                 `json:"headers,omitempty"`
	Emits            []string                 `json:"emits,omitempty"` // events and jobs
	Route            string                   `json:"route,omitempty"`
	Request          map[string]Field         `json:"request,omitempty"`
	Response         map[string]Field         `json:"response,omitempty"`
	Status           int                      `json:"status"`
	Errors           map[string]EndpointError `json:"errors,omitempty"`
	Finish           string                   `json:"finish,omitempty"` // the job
	FinishWait       string                   `json:"finish_wait,omitempty"`
	Deprecated       string                   `json:"deprecated,omitempty"`
}

// EndpointError is an error that an endpoint declares.
type EndpointError struct {
	Status int  `json:"status"`
	Store  bool `json:"store,omitempty"`
}

// addWork adds the catalogue's queues, jobs and endpoints. Unused maps stay nil.
func (m *Model) addWork(c *catalogue.Catalogue) {
	for _, q := range c.Queues {
		out := Queue{
			Workers: q.Workers, Limit: q.Limit, DeadRetention: span(q.DeadRetention),
			CancelledRetention: span(q.CancelledRetention),
		}
		if q.Rate > 0 {
			out.Rate = strconv.Itoa(q.Rate) + "/" + span(q.RatePer)
		}
		put(&m.Queues, q.Name, out)
	}
	for _, j := range c.Jobs {
		put(&m.Jobs, j.TypeName(), normaliseJob(j))
	}
	for _, e := range c.Endpoints {
		put(&m.Endpoints, e.Name, normaliseEndpoint(e))
	}
}

func normaliseJob(j *catalogue.Job) Job {
	out := Job{
		GoName: j.GoName, Queue: j.Queue.Name, Args: normaliseFields(j.Args),
		Result: normaliseFields(j.Result), Transaction: j.Transaction, Timeout: span(j.Timeout),
		Isolation: j.Isolation, OnFailure: j.OnFailure, SharedKey: j.SharedKey,
		Retry: normaliseRetry(j.Retry), Key: keyPath(j.Key), Priority: j.Priority,
		Retention: span(j.Retention), Emits: emitted(j.Emits, j.Enqueues), Deprecated: j.Deprecated,
	}
	if u := j.Unique; u != nil {
		out.UniqueWhile = cmp.Or(u.While, span(u.Period))
		for _, path := range u.By {
			out.UniqueBy = append(out.UniqueBy, keyPath(path))
		}
	}
	if h := j.OnDead; h != nil {
		out.OnDead = &DeathHandler{Emits: emitted(h.Emits, h.Enqueues)}
	}
	if s := j.Schedule; s != nil {
		out.Schedule = s.Cron + " in " + s.Zone + " (missed: " + s.Missed + ")"
	}
	return out
}

func normaliseEndpoint(e *catalogue.Endpoint) Endpoint {
	out := Endpoint{
		GoName: e.GoName, Scope: e.Scope, Key: e.Key, TTL: span(e.TTL), Wait: span(e.Wait),
		Isolation: e.Isolation, Timeout: span(e.Timeout), MaxRequestBytes: e.MaxRequestBytes,
		MaxResponseBytes: e.MaxResponseBytes, Headers: slices.Sorted(slices.Values(e.Headers)),
		Emits: emitted(e.Emits, e.Enqueues), Route: strings.TrimSpace(e.Method + " " + e.Path),
		Request: normaliseFields(e.Request), Response: normaliseFields(e.Response),
		Status: e.Status, Deprecated: e.Deprecated, OptionalKey: e.OptionalKey,
	}
	for _, path := range e.Ignore {
		out.Ignore = append(out.Ignore, strings.Join(path, "."))
	}
	slices.Sort(out.Ignore)
	out.Ignore = slices.Compact(out.Ignore)
	for _, x := range e.Errors {
		put(&out.Errors, x.Name, EndpointError{Status: x.Status, Store: x.Store})
	}
	if e.Finish != nil {
		out.Finish, out.FinishWait = e.Finish.Job.TypeName(), span(e.Finish.Wait)
	}
	return out
}

func normaliseReconcile(r *catalogue.Reconcile) string {
	if r == nil {
		return ""
	}
	return strings.TrimPrefix(r.Schema+"."+r.Table, ".") + "." + r.Key + " within " +
		r.Within.String() + " of " + r.Since
}

func emitted(events []*catalogue.Event, jobs []*catalogue.Job) []string {
	var names []string
	for _, j := range jobs {
		names = append(names, j.TypeName())
	}
	return slices.Sorted(slices.Values(append(names, typeNames(events)...)))
}

// span formats a duration, and returns "" for 0.
func span(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

func put[V any](all *map[string]V, name string, v V) {
	if *all == nil {
		*all = map[string]V{}
	}
	(*all)[name] = v
}

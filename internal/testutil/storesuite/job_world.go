package storesuite

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// JobHarness connects TestJobs to an empty database with job tables. Each tx is a transaction of
// the store's driver.
type JobHarness struct {
	// NewStore returns a store with its own pool of 4 to 8 connections, and a function that takes
	// all of that pool's available connections until release is called.
	NewStore func() (store jobs.Store, fill func() (release func()))
	// Transact runs f in a transaction, on a connection that belongs to no store.
	Transact func(ctx context.Context, f func(tx any) error) error
	// Exec runs a statement in tx.
	Exec func(ctx context.Context, tx any, sql string) error
	// Integers runs a query that selects one column.
	Integers func(ctx context.Context, sql string) ([]int64, error)
}

// jobArgs are the arguments of all the suite's jobs. Key also serves as the unique field.
type jobArgs struct {
	Kind string `json:"kind"`
	Key  string `json:"key"`
	N    int64  `json:"n"`
	Note string `json:"note,omitempty"`
}

var jobKinds = map[string]jobs.Type{
	"":           {},
	"v2":         {Name: "job", Version: 2},
	"high":       {Priority: "high"},
	"low":        {Priority: "low"},
	"keyed":      {Keyed: true},
	"parking":    {Keyed: true, Parks: true},
	"twice":      {Retry: outbox.Retry{MaxAttempts: 2}},
	"brief":      {Timeout: 100 * time.Millisecond, Retry: outbox.Retry{MaxAttempts: 1}},
	"stuck":      {Timeout: 100 * time.Millisecond, Retry: outbox.Retry{MaxAttempts: 2}},
	"pending":    {Unique: "pending"},
	"unfinished": {Unique: "unfinished"},
	"period":     {Unique: "period", UniquePeriod: 1_000_000 * time.Hour},
	"daily":      {Unique: "period", UniquePeriod: 24 * time.Hour},
	"grant":      {Unique: "pending", Keyed: true},
	"revoke":     {Unique: "unfinished", Keyed: true},
	"capture":    {Unique: "unfinished", Keyed: true}, // by N
	"instant":    {Unique: "period", UniquePeriod: time.Millisecond},

	// These kinds are unique by Note, whatever their key.
	"syncpending":    {Unique: "pending", Keyed: true},
	"syncunfinished": {Unique: "unfinished", Keyed: true},
	"syncperiod":     {Unique: "period", UniquePeriod: 1_000_000 * time.Hour, Keyed: true},
	"synctenant":     {Unique: "unfinished", Keyed: true, Scope: outbox.Scope{Header: "tenant"}},
}

func (a jobArgs) OutboxJob() jobs.Spec {
	t := jobKinds[a.Kind]
	t.Name, t.Version = cmp.Or(t.Name, "job"+a.Kind), cmp.Or(t.Version, 1)
	t.Queue, t.Args = "q", jobArgs{}
	if a.Kind == "capture" {
		return jobs.Spec{Type: &t, Key: a.Key, Unique: []string{fmt.Sprint(a.N)}}
	}
	if strings.HasPrefix(a.Kind, "sync") {
		return jobs.Spec{Type: &t, Key: a.Key, Unique: []string{a.Note}}
	}
	if t.Keyed {
		return jobs.Spec{Type: &t, Key: a.Key}
	}
	return jobs.Spec{Type: &t, Unique: []string{a.Key}}
}

// longJobs returns a queue whose handler holds no transaction. It knows the given kinds and "".
func longJobs(f func(context.Context, *jobs.Attempt, jobArgs) error, kinds ...string) jobs.Queue {
	return jobQueue(kinds, jobs.Route{
		Run: func(ctx context.Context, job *jobs.Attempt, a jobs.Args) error {
			return f(ctx, job, a.(jobArgs))
		},
	})
}

// txJobs is like longJobs for a handler that runs in the completing transaction.
func txJobs(f func(ctx context.Context, tx any, a jobArgs) error, kinds ...string) jobs.Queue {
	return jobQueue(kinds, jobs.Route{
		RunTx: func(ctx context.Context, tx any, _ jobs.Info, a jobs.Args) (any, error) {
			return nil, f(ctx, tx, a.(jobArgs))
		},
	})
}

func jobQueue(kinds []string, route jobs.Route) jobs.Queue {
	q := jobs.Queue{Name: "q"}
	for _, kind := range append(kinds, "") {
		route.Type = jobArgs{Kind: kind}.OutboxJob().Type
		q.Routes = append(q.Routes, route)
	}
	return q
}

type jobWorld struct {
	checker
	JobHarness
	ctx   context.Context
	store jobs.Store
	fill  func() func()
}

func newJobWorld(t *testing.T, h JobHarness) *jobWorld {
	ctx, cancel := context.WithTimeout(t.Context(), 2*eventually.Patience)
	t.Cleanup(cancel)
	w := &jobWorld{checker: checker{t}, JobHarness: h, ctx: ctx}
	w.store, w.fill = h.NewStore()
	w.must(h.Transact(ctx, func(tx any) error {
		return h.Exec(ctx, tx, "CREATE TABLE job_effect (n bigint)")
	}))
	return w
}

// want compares the printed forms of got and want.
func (w *jobWorld) want(name string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s: got %+v, want %+v", name, got, want)
	}
}

func (w *jobWorld) enqueue(a jobs.Args, opts ...jobs.Option) (ref jobs.Ref) {
	w.Helper()
	w.commit(func(tx any) { ref = w.enqueueIn(tx, a, opts...) })
	return ref
}

// enqueueMany enqueues n copies of a, numbered from 0.
func (w *jobWorld) enqueueMany(n int64, a jobArgs) {
	w.Helper()
	w.must(w.Transact(w.ctx, func(tx any) (err error) {
		for a.N = 0; a.N < n && err == nil; a.N++ {
			_, err = jobs.Enqueue(w.ctx, w.store, tx, a)
		}
		return err
	}))
}

// write is a handler that stores a.N.
func (w *jobWorld) write(ctx context.Context, tx any, a jobArgs) error {
	return w.Exec(ctx, tx, fmt.Sprintf("INSERT INTO job_effect VALUES (%d)", a.N))
}

// complete is write for long jobs.
func (w *jobWorld) complete(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
	return job.Complete(ctx, func(tx any) (any, error) { return a, w.write(ctx, tx, a) })
}

func (w *jobWorld) wantEffects(want ...int64) {
	w.Helper()
	got, err := w.Integers(w.ctx, "SELECT n FROM job_effect ORDER BY n")
	w.must(err)
	w.want("effects", got, want)
}

func (w *jobWorld) find(ref jobs.Ref) jobs.Status {
	w.Helper()
	s, err := jobs.Find(w.ctx, w.store, ref.ID)
	w.must(err)
	return s
}

func (w *jobWorld) wantJob(ref jobs.Ref, state jobs.State, attempts int) {
	w.Helper()
	s := w.find(ref)
	w.want("state and attempts", []any{s.State, s.Attempts}, []any{state, attempts})
}

func (w *jobWorld) drain(q jobs.Queue, want jobs.Stats) {
	w.Helper()
	w.want("outcomes", jobstest.Drain(w.T, w.store, q), want)
}

// start runs a runner until stop is called or the test ends.
func (w *jobWorld) start(
	store jobs.Store, c jobs.Config, queues ...jobs.Queue,
) (*jobs.Runner, func()) {
	c.PollInterval, c.MaxRetryDelay = 50*time.Millisecond, 10*time.Millisecond
	c.DrainTimeout = cmp.Or(c.DrainTimeout, time.Millisecond)
	c.Logger = slog.New(slog.NewTextHandler(w.Output(), nil))
	r, err := jobs.NewRunner(store, c, queues...)
	w.must(err)
	ctx, cancel := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	running.Go(func() { w.want("Run", r.Run(ctx), nil) })
	stop := func() { cancel(); running.Wait() }
	w.Cleanup(stop)
	return r, stop
}

func (w *jobWorld) replica() jobs.Store {
	store, _ := w.NewStore()
	return store
}

func (w *jobWorld) awaitState(ref jobs.Ref, state jobs.State) {
	w.Helper()
	eventually.Equal(w.T, "the job's state", func() jobs.State { return w.find(ref).State }, state)
}

func (w *jobWorld) awaitEmpty() {
	w.Helper()
	eventually.True(w.T, "an empty queue", func() bool {
		queue, err := parts.Of(w.store).Jobs.NextQueue(w.ctx, "")
		return queue == "" && err == nil
	})
}

func (w *jobWorld) gate() *eventually.Gate { return eventually.NewGate(w.ctx, w.T) }

// completeAfter returns a handler that passes the gate and then calls complete.
func (w *jobWorld) completeAfter(
	g *eventually.Gate,
) func(context.Context, *jobs.Attempt, jobArgs) error {
	return func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
		g.Pass()
		return w.complete(ctx, job, a)
	}
}

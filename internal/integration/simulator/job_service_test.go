package simulator

import (
	"context"
	"database/sql"
	"net/http"
	"slices"
	"time"

	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

const (
	lease      = 30 * time.Second
	jobTimeout = 50 * time.Second
	// txTimeout is for handlers in a transaction, which hold up their process on SQLite.
	txTimeout  = 2 * time.Second
	maxBackoff = 2 * time.Minute
	ratePeriod = 10 * time.Second
	retention  = 40 * time.Second // of the jobs that ask for one
	window     = 2 * time.Minute  // of the kind period, and between the schedule's ticks
)

var queues = []string{"loose", "ordered"}

var kinds = map[string]jobs.Type{
	"plain":      {Queue: "loose"},
	"pending":    {Queue: "loose", Unique: "pending"},
	"unfinished": {Queue: "loose", Unique: "unfinished", Scope: scope},
	"period":     {Queue: "loose", Unique: "period", UniquePeriod: window, Scope: scope},
	"finish":     {Queue: "loose", Unique: "unfinished", Answers: []string{"declined"}},
	"keyed":      {Queue: "ordered", Keyed: true},
	"grant":      {Queue: "ordered", Keyed: true, Unique: "pending", Scope: scope},
	"revoke":     {Queue: "ordered", Keyed: true, Unique: "unfinished"},
}

// task is the arguments and the result of a job. By is the key and the unique field, if the kind
// has them. If the kind has a scope, By is the tenant instead of the unique field.
type task struct {
	Kind string `json:"kind"`
	By   string `json:"by"`
	N    int64  `json:"n"`
}

func (a task) OutboxJob() jobs.Spec {
	t := kinds[a.Kind]
	t.Name, t.Version, t.Args = a.Kind, 1, task{}
	t.PublicArgs = []string{"kind", "by", "n"}
	t.PublicResult, t.Propagate = t.PublicArgs, propagated
	if t.Scope != (outbox.Scope{}) {
		return jobs.Spec{Type: &t, Key: a.key(), Unique: []string{"the same for every tenant"}}
	}
	return jobs.Spec{Type: &t, Key: a.key(), Unique: []string{a.By}}
}

// tenantName returns the job's tenant.
func (a task) tenantName() string {
	if kinds[a.Kind].Scope != (outbox.Scope{}) {
		return a.By
	}
	return tenantOf(a.N)
}

func (a task) queue() string  { return kinds[a.Kind].Queue }
func (a task) unique() string { return kinds[a.Kind].Unique }

func (a task) key() string {
	if kinds[a.Kind].Keyed {
		return a.By
	}
	return ""
}

// catalogue replaces a fixture's declarations with those of the plan. A store embeds it beside a
// struct with the generated store, whose method Parts lies deeper and so is overridden.
type catalogue struct {
	types    []*jobs.Type
	handlers binding.Set
	parts    *parts.Store
}

func (c *catalogue) JobTypes() []*jobs.Type        { return slices.Clone(c.types) }
func (c *catalogue) DeclaredHandlers() binding.Set { return c.handlers }
func (c *catalogue) Parts() storage.Parts          { return c.parts }

// describe makes c the catalogue of a store.
func (c *catalogue) describe(s storage.Store) { c.parts = storetest.WithCatalogue(s, c) }

type jobStore interface {
	service.Store
	jobs.Store
}

// txStore adds the methods that depend on the driver.
type txStore[Tx any] interface {
	jobStore
	storage.Store
	Atomically(context.Context, func(context.Context, Tx) error) error
}

// app is the application in one process, with the driver's transaction type hidden.
type app struct {
	*catalogue
	replica    *replica // nil for the operator and the producer
	store      jobStore
	atomically func(context.Context, func(ctx context.Context, tx any) error) error
	endpoints  map[string]http.Handler
}

func appOf[Tx any](w *jobWorld, s txStore[Tx]) *app {
	a := &app{store: s}
	a.atomically = func(ctx context.Context, f func(context.Context, any) error) error {
		return s.Atomically(ctx, func(ctx context.Context, tx Tx) error { return f(ctx, tx) })
	}
	a.endpoints = endpointsOf(w, a, s)
	return a
}

var jobsOnSQLite = engine{
	simulated: true,
	create:    createSQLite("sqlite/payments"),
	newApp: func(w *jobWorld, link string, c *catalogue) *app {
		s := sqlite.NewStore(w.pool(link))
		type generated struct{ *sqlite.Store }
		c.describe(polling(s))
		return appOf[*sql.Tx](w, struct {
			generated
			*catalogue
		}{generated{s}, c})
	},
}

// polling returns a store that does not watch the file for commits, which would take a query every
// 2 ms.
func polling(s storage.Store) *parts.Store {
	return storetest.Replace(s, pollingRelay{parts.Of(s).Relay})
}

type pollingRelay struct{ eventstore.Relay }

func (pollingRelay) Listen(
	context.Context, eventstore.ListenParams,
) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}

// openApp does the work of generated code for a replica, or for the operator if r is nil.
func (w *jobWorld) openApp(r *replica) *app {
	c := &catalogue{handlers: binding.Set{Service: sqlite.Service}}
	a := w.newApp(w, w.link(w.databases[0], r), c)
	a.catalogue, a.replica = c, r
	for _, name := range queues {
		q := w.queue(a, name)
		for _, route := range q.Routes {
			c.types = append(c.types, route.Type)
		}
		c.handlers.AddQueue(name, name, true, q)
	}
	return a
}

func (w *jobWorld) queue(a *app, name string) jobs.Queue {
	q := jobs.Queue{Name: name, Workers: w.Workers, Limit: w.Limit, DeadRetention: w.DeadRetention}
	if w.Rate > 0 {
		q.Rate = jobs.Rate{Jobs: w.Rate, Per: w.scaled(ratePeriod)}
	}
	for kind, t := range kinds {
		if t.Queue == name {
			q.Routes = append(q.Routes, w.route(a, kind))
		}
	}
	if w.Missed != "" && name == queues[0] {
		q.Routes = append(q.Routes, w.scheduleRoute(a))
	}
	return q
}

func (w *jobWorld) route(a *app, kind string) jobs.Route {
	r := jobs.Route{Type: task{Kind: kind}.OutboxJob().Type}
	if w.Hooks {
		r.Type.OnDead = true
		r.OnDead = func(ctx context.Context, tx any, _ jobs.Info, t jobs.Args, d jobs.Death) error {
			return w.onDead(ctx, a, tx, t.(task), d)
		}
	}
	if !slices.Contains(w.InTx, kind) {
		r.Run = func(ctx context.Context, job *jobs.Attempt, args jobs.Args) error {
			return w.attempt(ctx, a, job.Info, args,
				func(c *call) error { return w.runOutsideTx(c, job) })
		}
		return r
	}
	r.Type.Timeout = txTimeout
	r.RunTx = func(ctx context.Context, tx any, job jobs.Info, args jobs.Args) (any, error) {
		return args, w.attempt(ctx, a, job, args, func(c *call) error { return w.runInTx(c, tx) })
	}
	return r
}

func (w *jobWorld) config(r *replica) service.Config {
	a := w.operator
	if r != nil {
		a = w.openApp(r)
		w.useMiddleware(a.store)
		w.locked(func() { w.apps[r.place] = a })
	}
	return service.Config{Logger: w.log, Store: a.store, Handlers: a.handlers, Jobs: jobs.Config{
		Lease: w.scaled(lease), Timeout: w.scaled(jobTimeout), DrainTimeout: w.scaled(2 * tick),
		MaxAttempts:   w.Attempts,
		MinRetryDelay: w.scaled(w.Backoff), MaxRetryDelay: w.scaled(maxBackoff),
		PollInterval: w.scaled(tick), // polls take most of a simulation's CPU time
	}}
}

//go:build servers

package handlers_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestTenants(t *testing.T) {
	runTable(t, []row{
		{"EqualInvoicesAreEachHandledOnce", equalInvoices, "consumer", ""},
		{"EqualUniqueJobsEachRunOnce", equalUniqueJobs, "job", ""},
		{"BacklogOfDuplicatesRunsOncePerTenant", backlogOfDuplicates, "job", "postgresql"},
		{"MixedReplicasDoubleNoWork", mixedScopes, "job", ""},
		{"EnqueueWithoutATenantFailsClearly", missingTenant, "job", ""},
		{"ScheduledJobNeedsNoTenant", scheduledWithoutTenant, "job", ""},
		{"ByUniqueSelectsOnlyItsTenant", byUniqueOfTenant, "job", ""},
		{"ReplacementKeepsTheHeaders", replacementKeepsHeaders, "job", ""},
		{"SetHasOneTenant", setsOfTenants, "set", ""},
		{"MiddlewareGetsTheTenantOfASetWithoutAScope", setsWithoutScope, "set", ""},
		{"StoreMiddlewareWrapsEveryHandler", storeMiddleware, everyKind, ""},
		{"StoreMiddlewareWrapsAJobsOwnTransactions", middlewareOfOwnTxs, "job", ""},
		{
			"StoreMiddlewareWrapsSeparateWork", middlewareOfSeparateTx,
			"consumer job completion endpoint", "postgresql",
		},
		{"HandlerEnqueuesUnderItsOwnSearchPath", ownSearchPath, everyKind, "postgresql"},
		{"EachHandlerOfABatchEnqueuesUnderItsOwnPath", ownPathInBatches, "consumer", "postgresql"},
		{"DeferredConstraintFailsTheHandler", deferredConstraint, "", "postgresql sqlite"},
	})
}

var (
	byTenant     = outbox.Scope{Header: "tenant"}
	afterOneOnly = outbox.Scope{Header: "tenant", FirstTenant: "north"}
)

// invoice is invoice number 1, as a catalogue with the scope generates its event.
type invoice struct{ scope outbox.Scope }

func (i invoice) EventType() outbox.EventType {
	return outbox.EventType{
		Name: "thing.happened", Version: 1, Topic: "things", Propagate: "tenant", Scope: i.scope,
	}
}

func (invoice) EventKey() string    { return "" }
func (invoice) OutboxID() outbox.ID { return outbox.DerivedID("billing", "thing.happened", "1") }

// Embedded beside an invoice, these give it the unexported method of a fixture's events.
type (
	ofPgx         struct{ postgres.Event }
	ofDatabaseSQL struct{ pgsql.Event }
	ofMySQL       struct{ mysql.Event }
	ofSQLite      struct{ sqlite.Event }

	pgxInvoice struct {
		invoice
		ofPgx
	}
	databaseSQLInvoice struct {
		invoice
		ofDatabaseSQL
	}
	mysqlInvoice struct {
		invoice
		ofMySQL
	}
	sqliteInvoice struct {
		invoice
		ofSQLite
	}
)

func (w *world) issue(t tx, i invoice) (outbox.ID, error) {
	raw, _ := t.raw.(*sql.Tx)
	switch s := w.jobs.(type) {
	case *postgres.Store:
		return s.EnqueueVersions(t, t.raw.(pgx.Tx), []postgres.Event{pgxInvoice{invoice: i}})
	case *pgsql.Store:
		return s.EnqueueVersions(t, raw, []pgsql.Event{databaseSQLInvoice{invoice: i}})
	case *mysql.Store:
		return s.EnqueueVersions(t, raw, []mysql.Event{mysqlInvoice{invoice: i}})
	default:
		return s.(*sqlite.Store).EnqueueVersions(t, raw, []sqlite.Event{sqliteInvoice{invoice: i}})
	}
}

// as commits a transaction whose context has a tenant.
func (w *world) as(tenant string, h handler) {
	w.Helper()
	must(w.T, w.atomically(outbox.ContextWithHeader(w.Context(), "tenant", tenant), h))
}

func tenantOf(ctx context.Context) string { return outbox.HeaderFromContext(ctx, "tenant") }

// handleIssued publishes the outbox to a new consumer, and returns the tenants of its calls.
func (w *world) handleIssued() (tenants []string) {
	consumer := w.consuming(uuid.NewString()[:8], inbox.Config{Propagate: []string{"tenant"}},
		func(t tx, _ *outbox.Message) error {
			tenants = append(tenants, tenantOf(t))
			return nil
		})
	var broker outboxtest.RecordingPublisher
	relay, err := outbox.NewRelay(w.jobs, &broker, outbox.Config{Logger: quiet})
	must(w.T, err)
	_, err = relay.RunOnce(w.Context())
	must(w.T, err)

	for _, m := range broker.Messages() {
		m.Type = "charge.created" // which the consumer handles
		_, err := consumer.Handle(w.Context(), &m)
		must(w.T, err)
	}
	slices.Sort(tenants)
	return tenants
}

func equalInvoices(w *world) {
	for _, tenant := range []string{"north", "south", "north", "south"} {
		w.as(tenant, func(t tx) error {
			_, err := w.issue(t, invoice{byTenant})
			return err
		})
	}
	w.want("handled invoices", fmt.Sprint(w.handleIssued()), "[north south]")
}

// reminder is the unique job of invoice number 1.
type reminder struct{ kind *jobs.Type }

func (r reminder) OutboxJob() jobs.Spec {
	return jobs.Spec{Type: cmp.Or(r.kind, &jobs.Type{}), Unique: []string{"1"}}
}

func newReminder(scope outbox.Scope) reminder {
	name := uuid.NewString()[:8]
	return reminder{&jobs.Type{
		Name: name, Version: 1, Queue: name, Args: reminder{}, Unique: "unfinished",
		Propagate: []string{"request-id", "tenant"}, Scope: scope,
	}}
}

// in returns the job as a release with another scope has it.
func (r reminder) in(scope outbox.Scope) reminder {
	kind := *r.kind
	kind.Scope = scope
	return reminder{&kind}
}

func (w *world) remind(tenant string, r reminder, options ...jobs.Option) (ref jobs.Ref) {
	w.as(tenant, func(t tx) (err error) {
		ref, err = jobs.Enqueue(t, w.jobs, t.raw, r, options...)
		return err
	})
	return ref
}

// runReminders runs the jobs, and returns the values that they have for some headers.
func (w *world) runReminders(r reminder, headers ...string) string {
	var runs []string
	run := func(_ context.Context, _ any, job jobs.Info, _ jobs.Args) (any, error) {
		var values []string
		for _, name := range headers {
			values = append(values, job.Header(name))
		}
		runs = append(runs, strings.Join(values, "/"))
		return nil, nil
	}
	routes := []jobs.Route{{Type: r.kind, RunTx: run}}
	jobstest.Drain(w.T, w.jobs, jobs.Queue{Name: r.kind.Queue, Workers: 1, Routes: routes})
	slices.Sort(runs)
	return strings.Join(runs, " ")
}

func equalUniqueJobs(w *world) {
	for _, while := range []string{"pending", "unfinished", "period"} {
		r := newReminder(byTenant)
		r.kind.Unique = while
		if while == "period" {
			r.kind.UniquePeriod = time.Hour
		}
		window := jobs.At(time.Now().Add(-time.Hour))
		for n, tenant := range []string{"north", "south", "north", "south"} {
			w.want("duplicate while "+while, w.remind(tenant, r, window).Duplicate, n >= 2)
		}
		w.want("runs while "+while, w.runReminders(r, "tenant"), "north south")
	}
}

// backlogOfDuplicates has so many duplicates that a runner needs several rounds to merge them.
func backlogOfDuplicates(w *world) {
	const tenants = 600
	r := newReminder(byTenant)
	r.kind.Unique = "pending"
	for range 2 {
		w.as("", func(t tx) error {
			for n := range tenants {
				ctx := outbox.ContextWithHeader(t, "tenant", fmt.Sprint(n))
				if _, err := jobs.Enqueue(ctx, w.jobs, t.raw, r); err != nil {
					return err
				}
			}
			return nil
		})
	}

	runs := strings.Fields(w.runReminders(r, "tenant"))
	w.want("runs", len(runs), tenants)
	w.want("tenants with a run", len(slices.Compact(runs)), tenants)
}

// mixedScopes follows the guide's steps. Replicas with "scope: none" run beside replicas that have
// a scope and a first_tenant, and the second tenant comes once only the latter remain.
func mixedScopes(w *world) {
	old := newReminder(outbox.Scope{})
	next := old.in(afterOneOnly)
	pending := w.remind("", old) // from before the header was propagated
	for _, r := range []reminder{next, old, next} {
		w.want("north's job", w.remind("north", r), jobs.Ref{ID: pending.ID, Duplicate: true})
		w.as("north", func(t tx) error {
			id, err := w.issue(t, invoice{r.kind.Scope})
			w.want("north's id", id, invoice{}.OutboxID())
			return err
		})
	}

	w.want("south's job is a duplicate", w.remind("south", next).Duplicate, false)
	w.as("south", func(t tx) error {
		_, err := w.issue(t, invoice{afterOneOnly})
		return err
	})
	w.as("north", func(t tx) error {
		found, err := jobs.RescheduleTx(t, w.jobs, t.raw, jobs.ByUnique(next), jobs.After(0))
		w.want("north's pending jobs", found.Waiting, 1)
		return err
	})
	w.want("runs", w.runReminders(next, "tenant"), " south")
	w.want("handled invoices", fmt.Sprint(w.handleIssued()), "[north south]")
}

func missingTenant(w *world) {
	r := newReminder(afterOneOnly)
	w.as("", func(t tx) error {
		_, event := w.issue(t, invoice{afterOneOnly})
		_, job := jobs.Enqueue(t, w.jobs, t.raw, r)
		_, many := jobs.EnqueueMany(t, w.jobs, t.raw, []reminder{r})
		_, cancel := jobs.CancelTx(t, w.jobs, t.raw, jobs.ByUnique(r))
		_, replace := jobs.ReplaceTx(t, w.jobs, t.raw, jobs.ByID(uuid.New()), r)
		for _, err := range []error{event, job, many, cancel, replace} {
			if !errors.As(err, new(*outbox.EventError)) ||
				!strings.Contains(err.Error(), `"tenant" is missing`) {
				w.Errorf("got %v, want an EventError that names the header", err)
			}
		}
		return t.write() // the transaction is still usable
	})
	w.effects(1)
	w.want("runs", w.runReminders(r, "tenant"), "")
}

func scheduledWithoutTenant(w *world) {
	r := newReminder(byTenant)
	r.kind.Cron = "@yearly"
	first := w.remind("", r)
	w.want("the second job", w.remind("", r), jobs.Ref{ID: first.ID, Duplicate: true})
	w.want("a tenant's job is a duplicate", w.remind("north", r).Duplicate, false)
	r.kind.Cron = ""
	w.want("runs", w.runReminders(r, "tenant"), " north")
}

func byUniqueOfTenant(w *world) {
	r := newReminder(byTenant)
	for _, tenant := range []string{"north", "south", "west"} {
		w.remind(tenant, r)
	}
	w.as("north", func(t tx) error {
		_, own := jobs.CancelTx(t, w.jobs, t.raw, jobs.ByUnique(r))
		_, named := jobs.CancelTx(t, w.jobs, t.raw,
			jobs.ByUnique(r, jobs.WithHeader("tenant", "west")))
		return errors.Join(own, named)
	})
	w.want("runs", w.runReminders(r, "tenant"), "south")
}

func replacementKeepsHeaders(w *world) {
	r := newReminder(byTenant)
	replace := func(as string, target jobs.Target, options ...jobs.Option) {
		w.as(as, func(t tx) error {
			_, err := jobs.ReplaceTx(t, w.jobs, t.raw, target, r, options...)
			return err
		})
	}
	plan := jobs.WithHeader("plan", "basic")

	replace("", jobs.ByID(w.remind("north", r, plan).ID))
	replace("operator", jobs.ByID(w.remind("south", r, plan).ID), jobs.WithHeader("plan", "gold"))
	w.remind("west", r, plan)
	replace("", jobs.ByUnique(r, jobs.WithHeader("tenant", "west")))
	replace("east", jobs.ByUnique(r)) // which has no job yet

	for _, tenant := range []string{"north", "south", "west", "east"} {
		w.want(tenant+"'s job is a duplicate", w.remind(tenant, r).Duplicate, true)
	}
	w.want("runs", w.runReminders(r, "tenant", "plan"), "east/ north/basic south/gold west/basic")
}

func setsOfTenants(w *world) {
	var calls []string
	config := inbox.Config{Set: 10, Propagate: []string{"request-id", "tenant"}, Scope: byTenant}
	consumer := w.consuming("sets", config, func(t tx, m *outbox.Message) error {
		return inbox.JoinSet(t, m, m, func(
			ctx context.Context, all []inbox.Delivered[*outbox.Message],
		) error {
			w.want("the set's request id", outbox.HeaderFromContext(ctx, "request-id"), "")
			calls = append(calls, fmt.Sprint(tenantOf(ctx), len(all)))
			return nil
		})
	})

	var messages []*outbox.Message
	for _, tenant := range []string{"north", "north", "south", "south", "south", "north"} {
		messages = append(messages, &outbox.Message{
			ID: uuid.New(), Type: "charge.created", Version: 1, Key: "1",
			Headers: map[string]string{"tenant": tenant, "request-id": uuid.NewString()},
		})
	}
	for _, r := range outboxtest.DeliverSet(w.Context(), consumer, messages...) {
		must(w.T, r.Err)
	}
	w.want("sets", fmt.Sprint(calls), "[north2 south3 north1]")
}

// setsWithoutScope has a catalogue that does not say which header is the tenant. Middleware for
// row-level security must get the tenant all the same, or the handler would change no rows.
func setsWithoutScope(w *world) {
	var calls []string
	storetest.Use(w.jobs,
		func(ctx context.Context, _ any, next func(context.Context) error) error {
			calls = append(calls, tenantOf(ctx))
			return next(ctx)
		})
	config := inbox.Config{Set: 10, Propagate: []string{"request-id", "tenant"}}
	consumer := w.consuming("unscoped-sets", config, func(t tx, m *outbox.Message) error {
		return inbox.JoinSet(t, m, m, func(
			_ context.Context, all []inbox.Delivered[*outbox.Message],
		) error {
			calls = append(calls, fmt.Sprint(len(all)))
			return nil
		})
	})

	var messages []*outbox.Message
	for _, tenant := range []string{"north", "north", "south", "south", "south"} {
		messages = append(messages, &outbox.Message{
			ID: uuid.New(), Type: "charge.created", Version: 1, Key: "1",
			Headers: map[string]string{"tenant": tenant},
		})
	}
	for _, r := range outboxtest.DeliverSet(w.Context(), consumer, messages...) {
		must(w.T, r.Err)
	}
	w.want("sets", fmt.Sprint(calls), "[north 2 south 3]")
}

func storeMiddleware(w *world) {
	var wrap func(t tx, next func() error) error
	storetest.Use(w.jobs,
		func(ctx context.Context, raw any, next func(context.Context) error) error {
			return wrap(tx{ctx, raw}, func() error { return next(ctx) })
		})
	writesFirst := func(t tx, next func() error) error { return errors.Join(t.write(), next()) }

	wrap = writesFirst
	w.want("a success", w.task()(tx.write), done)
	w.effects(2)

	refuses := func(tx) error { return errRefused }
	skips := func(t tx, _ func() error) error { return t.write() }
	suppresses := func(_ tx, next func() error) error { _ = next(); return nil }
	for name, c := range map[string]struct {
		wrap    func(tx, func() error) error
		handler handler
	}{
		"the handler fails":       {writesFirst, refuses},
		"the middleware fails":    {func(tx, func() error) error { return errRefused }, tx.write},
		"the middleware panics":   {func(tx, func() error) error { panic("no tenant") }, tx.write},
		"the handler is skipped":  {skips, tx.write},
		"the error is suppressed": {suppresses, refuses},
	} {
		wrap = c.wrap
		w.want(name, w.task()(c.handler), failed)
		if w.kind != "set" { // whose second event succeeds, with the middleware's write
			w.effects(0)
		}
	}
	wrap = func(_ tx, next func() error) error { return next() }
}

// deferredConstraint has the server refuse the commit, which is as certain as any other failure.
func deferredConstraint(w *world) {
	w.exec("CREATE TABLE line (account integer REFERENCES account DEFERRABLE INITIALLY DEFERRED)")
	defer w.exec("DROP TABLE line")
	if w.family == "sqlite" {
		w.url += "&_pragma=foreign_keys(1)"
		w.connect(8)
	}
	w.want("outcome", w.task()(sends("INSERT INTO line VALUES (404)")), failed)
}

// ownSearchPath has a handler enqueue while its search path lacks the store's schema.
func ownSearchPath(w *world) {
	w.exec("CREATE SCHEMA north", "CREATE TABLE north.effect (n integer)")
	defer w.exec("DROP SCHEMA north CASCADE")
	r := newReminder(outbox.Scope{})
	var failure error
	enqueues := func(change string) handler {
		return func(t tx) error {
			failure = cmp.Or(w.emit(t), t.exec(change), t.write(), w.emit(t))
			if failure == nil {
				_, enqueued := jobs.Enqueue(t, w.jobs, t.raw, r)
				_, replaced := jobs.ReplaceTx(t, w.jobs, t.raw, jobs.ByUnique(r), r)
				failure = cmp.Or(enqueued, replaced, t.write())
			}
			return failure
		}
	}

	changes := []string{
		"SET LOCAL search_path = north", "SET search_path TO north",
		"SELECT set_config('search_path', 'north', true)",
	}
	for n, change := range changes {
		w.want(change, w.task()(enqueues(change)), done)
		w.want("the tenant's writes", w.count("north.effect"), 2*(n+1))
		w.want("events", w.count("outbox"), 2*(n+1))
		w.want("runs", w.runReminders(r, "tenant", "none"), "/")
	}
	w.effects(0)
}

// ownPathInBatches checks that the reset between a batch's handlers keeps the store's search path.
func ownPathInBatches(w *world) {
	consumer := w.batching(func(t tx) error {
		err := cmp.Or(t.exec("SET LOCAL search_path = north"), w.emit(t))
		if err != nil { // The outcome would not show it, since a failed batch is repeated in parts.
			w.Error(err)
		}
		return err
	})

	const messages = 12
	var all sync.WaitGroup
	for range messages {
		all.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			w.want("outcome", w.outcomeOf(consumer.Handle(w.Context(), m)), done)
		})
	}
	all.Wait()

	w.want("events", w.count("outbox"), messages)
}

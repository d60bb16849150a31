package simulator

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// The sides' events and jobs have the names and fields of the fixture's, so that an erasure knows
// their subject. Where topics separate the sides, the neighbour's have the second pair of names.
const (
	orderEvent, receiptJob = "order.placed", "receipt.send"
	refundEvent, refundJob = "refund.issued", "refund.send"
)

// purchase is the event of plans with a neighbour. A label such as "a1" names a piece of work, and
// its first letter is the key.
type purchase struct {
	//lint:ignore U1000 it lets the store enqueue the event
	sqliteEvent
	declared outbox.EventType
	Shop     string    `json:"shop"`
	Customer uuid.UUID `json:"customer_id"`
	Label    string    `json:"email"`
}

func (p purchase) EventKey() string            { return p.Shop }
func (p purchase) EventType() outbox.EventType { return p.declared }

func (p purchase) OutboxID() outbox.ID {
	return outbox.DerivedID("plans", p.declared.Name, p.Label)
}

// parcel is the arguments of the job of plans with a neighbour. They include its declaration,
// because the runtime also asks decoded arguments for their type.
type parcel struct {
	Shop     string    `json:"shop"`
	Customer uuid.UUID `json:"customer_id"`
	Label    string    `json:"email"`

	Name      string `json:"name"`
	Queue     string `json:"queue"`
	Unique    string `json:"unique"`
	Header    string `json:"header"`
	Keyed     bool   `json:"keyed"`
	Parks     bool   `json:"parks"`
	SharedKey bool   `json:"shared_key"`
}

func (a parcel) OutboxJob() jobs.Spec {
	spec := jobs.Spec{Unique: []string{a.Shop, a.Customer.String()}, Type: &jobs.Type{
		Name: a.Name, Version: 1, Queue: a.Queue, Args: parcel{}, HasSubject: true,
		Keyed: a.Keyed, Parks: a.Parks, Unique: a.Unique, Retention: 24 * time.Hour,
		Propagate: propagated, Scope: outbox.Scope{Header: a.Header}, SharedKey: a.SharedKey,
	}}
	if a.Keyed {
		spec.Key = a.Shop
	}
	if a.Unique == "period" {
		spec.Type.UniquePeriod = 365 * 24 * time.Hour
	}
	return spec
}

// scope returns the catalogue's scope. Topics must separate the sides without one.
func (s neighbourSettings) scope() outbox.Scope {
	if s.Boundary == byTopic || s.Leak == noScope {
		return outbox.Scope{}
	}
	return outbox.Scope{Header: tenantHeader}
}

func (p neighbourPlan) eventType(s side) outbox.EventType {
	t := sqlite.OrderPlacedV2{}.EventType()
	t.Propagate, t.Scope, t.SharedKey = tenantHeader, p.scope(), p.Leak == sharedKeys
	if p.Strict {
		t.Ordering = outbox.OrderingStrict
	}
	if p.Boundary == byTopic && s == neighbour {
		t.Name = refundEvent
		if p.Leak == noLeak {
			t.Topic = "refunds"
		}
	}
	return t
}

// parcelOf returns the arguments of a side's job, without a label.
func (p neighbourPlan) parcelOf(s side, key, person string) parcel {
	a := parcel{
		Shop: key, Customer: idOf(person), Name: receiptJob, Queue: "receipts",
		Unique: p.Unique, Header: p.scope().Header, Keyed: !p.Keyless, Parks: p.JobsPark,
		SharedKey: p.Leak == sharedKeys,
	}
	if p.Boundary == byTopic && s == neighbour {
		a.Name = refundJob
		if p.Leak == noLeak {
			a.Queue = "refunds"
		}
	}
	return a
}

// declaringSides returns one side for each declaration of an event or a job.
func (p neighbourPlan) declaringSides() []side {
	if p.Boundary == byTopic {
		return []side{observed, neighbour}
	}
	return []side{observed}
}

// neighbourStore is the fixture's store with the declarations of a plan.
type neighbourStore struct {
	generatedSQLite
	*catalogue
}

// open does the work of generated code for a replica, or for the operator if r is nil.
func (w *neighbourWorld) open(r *replica) neighbourStore {
	generated := sqlite.NewStore(w.pool(w.link(w.databases[0], r)))
	c := &catalogue{handlers: binding.Set{Service: sqlite.Service}}
	c.describe(polling(generated))
	c.parts.Scope = w.plan.scope()
	s := neighbourStore{generatedSQLite{generated}, c}

	w.declareEvents(s)
	w.declareJobs(s)
	return s
}

func (w *neighbourWorld) declareEvents(s neighbourStore) {
	config := inbox.Config{
		Batch: w.Batch, Set: w.Set, MaxAttempts: w.MaxAttempts, OnFailure: policies[w.OnFailure],
		Propagate: propagated, Scope: w.plan.scope(),
	}
	fixtures := sqlite.PayloadTypes()
	payload := fixtures[slices.IndexFunc(fixtures,
		func(t outbox.PayloadType) bool { return t.Name == orderEvent && t.Version == 2 })]

	routes := map[string]inbox.Route[*sql.Tx]{}
	for _, side := range w.plan.declaringSides() {
		payload.EventType = w.plan.eventType(side)
		s.handlers.Types, routes[payload.String()] = append(s.handlers.Types, payload), w.route
		config.Topics = slices.Compact(append(config.Topics, payload.Topic))
		if payload.KeyHeader() != "" {
			config.TenantKeys = append(config.TenantKeys, payload.Name)
		}
	}

	config.Catalogue = inbox.Catalogue{Service: sqlite.Service, Types: s.handlers.Types}
	s.handlers.AddConsumer(consumer, "Witness", true,
		inbox.New(consumer, inbox.Store[*sql.Tx](s), routes).Configure(config))
}

func (w *neighbourWorld) declareJobs(s neighbourStore) {
	run := func(ctx context.Context, tx any, job jobs.Info, args jobs.Args) (any, error) {
		work := piece{side(job.Header(tenantHeader)), "job", args.(parcel).Label}
		return nil, w.apply(ctx, tx, work)
	}
	routes := map[string][]jobs.Route{}
	for _, side := range w.plan.declaringSides() {
		t := w.plan.parcelOf(side, "", "").OutboxJob().Type
		s.types = append(s.types, t)
		routes[t.Queue] = append(routes[t.Queue], jobs.Route{Type: t, RunTx: run})
	}
	for name, all := range routes {
		s.handlers.AddQueue(name, name, true, jobs.Queue{Name: name, Routes: all})
	}
}

// endpoint returns a handler whose response names its tenant, and whose callers all have one id.
func (w *neighbourWorld) endpoint() http.Handler {
	declared := &idempotency.Endpoint{
		Name: "purchase", TextKey: true, TTL: 24 * time.Hour,
		Errors: []*idempotency.Error{declined(0)},
	}
	handle := func(ctx context.Context, tx *sql.Tx, in errand) (errand, error) {
		tenant := outbox.HeaderFromContext(ctx, tenantHeader)
		err := w.apply(ctx, tx, piece{side(tenant), "request", in.Label})
		return errand{Label: in.Label + " of " + tenant}, err
	}
	caller := func(*http.Request) string { return "anyone" }
	return idempotency.Handler(w.operator, declared, caller, handle, idempotency.WithLogger(w.log))
}

func (w *neighbourWorld) config(r *replica) service.Config {
	const least, most = 500 * time.Millisecond, time.Second
	s := w.open(r)
	c := service.Config{Logger: w.log, Store: s, Handlers: s.handlers, Transport: w.transport(r)}
	if kafka, ok := c.Transport.(*outboxkafka.Transport); ok {
		c.Transport = refusingTransport{kafka, w.world, w.refuse}
	}
	c.Relay = outbox.Config{
		MinRetryDelay: least, MaxRetryDelay: most, MaxAttempts: 5, PollInterval: tick,
	}
	c.Jobs = jobs.Config{
		MinRetryDelay: least, MaxRetryDelay: most, MaxAttempts: 2, PollInterval: tick,
	}
	c.Subscriber.MinRetryDelay, c.Subscriber.MaxRetryDelay = least, most
	c.Subscriber.MaxWaiting = w.MaxWaiting
	return c
}

// pieceOf returns the work of an event. Its label is empty once it has been erased.
func pieceOf(headers map[string]string, payload []byte) piece {
	var fields struct{ Email string }
	_ = json.Unmarshal(payload, &fields)
	return piece{side(headers[tenantHeader]), "event", fields.Email}
}

func (w *neighbourWorld) route(ctx context.Context, tx *sql.Tx, m *outbox.Message) error {
	work := pieceOf(m.Headers, m.Payload)
	if w.Set == 0 {
		return w.apply(ctx, tx, work)
	}
	return inbox.JoinSet(ctx, m, work, func(_ context.Context, all []inbox.Delivered[piece]) error {
		for _, d := range all {
			if err := w.apply(d.Context, tx, d.Event); err != nil {
				return err
			}
		}
		return nil
	})
}

// apply is the handler of all work. It writes first, so that a failure has something to undo.
func (w *neighbourWorld) apply(ctx context.Context, tx any, work piece) error {
	w.mu.Lock()
	number, fault := len(w.calls), w.faults[work]
	w.calls = append(w.calls, work)
	w.mu.Unlock()
	if err := wrap(tx).exec(ctx, insertEffects(number)); err != nil {
		return err
	}

	snooze := inbox.Snooze
	if work.kind == "job" {
		snooze = jobs.Snooze
	}
	switch fault {
	case "fail":
		return errBroken
	case "permanent":
		return errInvalid
	case "decline": // the endpoint stores this error
		return declined(0)
	case "snooze": // the odd length keeps its end away from the moments of the actions
		return snooze(3137 * time.Millisecond)
	case "long snooze": // it outlasts the plan, so only a command ends it
		return snooze(time.Hour)
	}
	return nil
}

// refuse returns the broker's refusal of a message, or nil.
func (w *neighbourWorld) refuse(m *outbox.Message) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return map[string]error{
		"refuse": errRefused, "reject": outbox.Permanent(errRefused),
		"outage": outbox.Unreachable(errRefused),
	}[w.faults[pieceOf(m.Headers, m.Payload)]]
}

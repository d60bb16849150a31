//go:build servers && synctests

package incidents

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	runtimestore "github.com/outboxgen/outboxgen/runtime/store"
	"github.com/outboxgen/outboxgen/runtime/store/pgstore"
)

// kind says which event or job an item is.
type kind int

const (
	order kind = iota
	stock
	report
)

// consumers lists the event that each consumer of a catalogue handles. The catalogue "three" also
// has a queue. They all use a fixture's store, so that this package needs no generated code.
var consumers = map[string][]kind{
	"one": {order}, "three": {order, stock}, "five": {order, stock, stock, stock, stock},
}

// fixtureEvent lets the fixture's store enqueue other types. The embedded interface is nil.
type fixtureEvent = events.Event

type orderPlaced struct {
	fixtureEvent
	N int64 `json:"n"`
}

type stockCounted orderPlaced

var _ events.Event = orderPlaced{fixtureEvent: nil}

func (e orderPlaced) EventKey() string           { return fmt.Sprint(e.N) }
func (e stockCounted) EventKey() string          { return fmt.Sprint(e.N) }
func (orderPlaced) EventType() outbox.EventType  { return typeOf("order.placed", "orders") }
func (stockCounted) EventType() outbox.EventType { return typeOf("stock.counted", "stock") }

func typeOf(name, topic string) outbox.EventType {
	t := events.ChargeCreatedV1{}.EventType()
	t.Name, t.Topic = name, topic
	return t
}

var types = []outbox.PayloadType{
	order: outbox.PayloadTypeOf[orderPlaced]("n"), stock: outbox.PayloadTypeOf[stockCounted]("n"),
}

type writeReport struct {
	N int64 `json:"n"`
}

var reportType = &jobs.Type{Name: "report.write", Version: 1, Queue: "reports", Args: writeReport{}}

func (writeReport) OutboxJob() jobs.Spec { return jobs.Spec{Type: reportType} }

// store is the fixture's store with the declarations of another catalogue.
type store struct {
	*events.Store
	handlers binding.Set
	// pool is shared among the catalogue's consumers. It is nil for the catalogue "three", because
	// the fixture's own pool has three owners, and also serves jobs.
	pool *runtimestore.Store[pgx.Tx]
}

func newStore(s setup, pool *pgxpool.Pool) *store {
	st := &store{Store: events.NewStore(pool)}
	if s.catalogue != "three" {
		// Jobs count as one owner of the pool, and need none of the fixture's statements.
		settings := runtimestore.Settings{HasJobs: true, HasConsumers: true}
		catalogue := pgstore.NewCatalogue(settings, pgstore.Queries{})
		st.pool = new(pgstore.NewPgx(catalogue, pool, len(consumers[s.catalogue])-1, nil))
	}
	return st
}

func (s *store) Parts() storage.Parts {
	p := storetest.WithCatalogue(s.Store, s)
	p.Relay = deaf{p.Relay}
	if s.pool != nil {
		p.Slots = s.pool.Parts().Slots
	}
	return p
}

func (s *store) DeclaredHandlers() binding.Set { return s.handlers }
func (*store) JobTypes() []*jobs.Type          { return []*jobs.Type{reportType} }

func (s *store) InTx(
	ctx context.Context, p inboxstore.InTxParams[pgx.Tx],
) (inboxstore.InTxResult, error) {
	if s.pool == nil {
		return s.Store.InTx(ctx, p)
	}
	return s.pool.InTx(ctx, p)
}

// Listen makes the service poll, because LISTEN would stop the simulated clock.
func (deaf) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}

func (s *store) enqueue(ctx context.Context, tx pgx.Tx, k kind, n int64) (err error) {
	switch k {
	case order:
		_, err = s.Enqueue(ctx, tx, orderPlaced{N: n})
	case stock:
		_, err = s.Enqueue(ctx, tx, stockCounted{N: n})
	case report:
		_, err = jobs.Enqueue(ctx, s, tx, writeReport{n})
	}
	return err
}

// bind does the work of generated code.
func (w *world) bind(s setup, st *store) binding.Set {
	set := binding.Set{Service: events.Service, Types: types}
	config := inbox.Config{Catalogue: inbox.Catalogue{Service: events.Service, Types: types}}
	if !s.noCancel {
		config.CancelSlowAfter = 5 * sec
	}
	handle := func(ctx context.Context, tx pgx.Tx, _ *outbox.Message, e orderPlaced) error {
		return w.handle(ctx, tx, e.N)
	}
	for n, k := range consumers[s.catalogue] {
		name := fmt.Sprint("consumer", n)
		config.Topics = []string{types[k].Topic}
		routes := map[string]inbox.Route[pgx.Tx]{types[k].String(): inbox.RouteTo(handle)}
		set.AddConsumer(name, name, true, inbox.New(name, st, routes).Configure(config))
	}
	if s.catalogue == "three" {
		run := func(ctx context.Context, tx any, _ jobs.Info, a jobs.Args) (any, error) {
			return nil, w.handle(ctx, tx.(pgx.Tx), a.(writeReport).N)
		}
		set.AddQueue("reports", "Reports", true, jobs.Queue{
			Name: "reports", Workers: 8, Routes: []jobs.Route{{Type: reportType, RunTx: run}},
		})
	}
	return set
}

type deaf struct{ eventstore.Relay }

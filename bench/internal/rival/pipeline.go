package rival

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// Path carries events from the business transaction to a handler that inserts a row into the table
// reserved. Its Follow reports an event after the handler has committed, and is ready once a probe
// event has been applied.
type Path interface {
	Follower
	// Fill commits events in one transaction.
	Fill(ctx context.Context, db *lab.Database, orders []Order) error
}

const createReserved = `CREATE TABLE reserved (
	order_id uuid, customer_id uuid, PRIMARY KEY (order_id, customer_id));`

// Pipeline is outboxgen's Path: relay, broker, ordered subscriber and inbox, all on one store.
type Pipeline struct {
	Service
	Batch int  // maximum number of events in a handler transaction
	Sets  bool // use a set handler instead
}

// Name implements Path.
func (p *Pipeline) Name() string {
	switch {
	case p.Sets:
		return "handled in sets"
	case p.Batch > 1:
		return fmt.Sprintf("in batches of %d", p.Batch)
	}
	return "handled singly" + orderingNote(p.Unordered)
}

// Prepare implements Path.
func (p *Pipeline) Prepare(ctx context.Context, db *lab.Database) error {
	_, err := db.Exec(ctx, createReserved)
	return errors.Join(err, p.Service.Prepare(ctx, db))
}

func (p *Pipeline) inbox() *inbox.Inbox[pgx.Tx] {
	if p.Sets {
		return events.NewTally(p.store, reserver{})
	}
	stock := events.NewStock(p.store, reserver{})
	config := stock.Config()
	config.Batch = p.Batch
	return stock.Configure(config)
}

// Follow implements Path.
func (p *Pipeline) Follow(
	ctx context.Context, db *lab.Database, ready func(), applied func(uuid.UUID),
) error {
	applied, err := probe(ready, applied, func(o []Order) error { return p.Fill(ctx, db, o) })
	if err != nil {
		return err
	}
	h := reportingInbox[pgx.Tx]{p.inbox(), applied}
	return withStream(ctx, func(s *stream) error { return s.relayTo(ctx, p.store, h) })
}

// probe commits an event, and returns a function that calls ready for it and applied for others.
func probe(
	ready func(), applied func(uuid.UUID), commit func([]Order) error,
) (func(uuid.UUID), error) {
	o := NewOrder(rand.New(rand.NewPCG(0, 0)), uuid.New())
	return func(id uuid.UUID) {
		if id == o.OrderID {
			ready()
		} else {
			applied(id)
		}
	}, commit([]Order{o})
}

// relayTo runs a relay from store to the stream, and an ordered subscriber from the stream to h.
func (s *stream) relayTo(ctx context.Context, store storage.Store, h inbox.Handler) error {
	publisher, err := outboxnats.NewPublisher(s.js, outboxnats.PublisherConfig{})
	if err != nil {
		return err
	}
	relay, err := outbox.NewRelay(store, publisher, Silent(outbox.Config{}))
	if err != nil {
		return err
	}
	subscriber, err := outboxnats.NewOrderedSubscriber(ctx, s.js, h, outboxnats.OrderedConfig{
		Stream:     s.CachedInfo().Config.Name,
		Consumer:   jetstream.ConsumerConfig{Durable: "stock"},
		Subscriber: outboxnats.SubscriberConfig{Logger: slog.New(slog.DiscardHandler)},
	})
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return relay.Run(ctx) })
	group.Go(func() error { return subscriber.Run(ctx) })
	return group.Wait()
}

type reserver struct{}

func (reserver) HandleOrderPlacedV1(ctx context.Context, tx events.StockTx, o Order) error {
	return reserve(ctx, tx, o)
}

func (reserver) HandleOrderPlacedV1Set(
	ctx context.Context, tx events.TallySetTx, all []inbox.Delivered[Order],
) error {
	orders, customers := make([][16]byte, len(all)), make([][16]byte, len(all))
	for i, d := range all {
		orders[i], customers[i] = d.Event.OrderID, d.Event.CustomerID
	}
	_, err := tx.Exec(ctx, "INSERT INTO reserved SELECT * FROM unnest($1::uuid[], $2::uuid[])",
		orders, customers)
	return err
}

func reserve(ctx context.Context, tx pgx.Tx, o Order) error {
	_, err := tx.Exec(ctx, "INSERT INTO reserved VALUES ($1, $2)", o.OrderID, o.CustomerID)
	return err
}

// reportingInbox calls applied after each handler commit.
type reportingInbox[Tx any] struct {
	*inbox.Inbox[Tx]
	applied func(order uuid.UUID)
}

func (r reportingInbox[Tx]) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	outcome, err := r.Inbox.Handle(ctx, m)
	if outcome == inbox.OutcomeApplied {
		r.applied(uuid.MustParse(m.Key))
	}
	return outcome, err
}

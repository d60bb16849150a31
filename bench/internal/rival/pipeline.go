package rival

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/natsenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"golang.org/x/sync/errgroup"
)

// Pipeline is an event's whole path: relay, JetStream, ordered subscriber, inbox and a handler that
// inserts a row into the table reserved.
type Pipeline struct {
	Relay
	Batch int // maximum number of events in a handler transaction
}

// Name implements Follower.
func (p Pipeline) Name() string {
	if p.Batch > 1 {
		return fmt.Sprintf("handled in batches of up to %d", p.Batch)
	}
	return "handled singly"
}

// Prepare implements Follower.
func (p Pipeline) Prepare(ctx context.Context, db *lab.Database) error {
	_, err := db.Exec(ctx, "CREATE TABLE reserved (order_id uuid PRIMARY KEY)")
	return errors.Join(err, p.Relay.Prepare(ctx, db))
}

// Follow implements Follower, but reports an event only after its handler has committed. It is
// ready once a probe event has been applied.
func (p Pipeline) Follow(
	ctx context.Context, db *lab.Database, ready func(), applied func(uuid.UUID),
) (err error) {
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	conn, err := nats.Connect(server.URL())
	if err != nil {
		return err
	}
	defer conn.Close()
	s, err := createStream(ctx, conn)
	if err != nil {
		return err
	}
	probe := NewOrder(rand.New(rand.NewPCG(0, 0)), uuid.New())
	if err := p.Fill(ctx, db, []Order{probe}); err != nil {
		return err
	}
	stock := events.NewStock(events.NewStore(db.Pool), reserver{})
	config := stock.Config()
	config.Batch = p.Batch
	return p.run(ctx, db, s, reportingInbox{stock.Configure(config), func(id uuid.UUID) {
		if id == probe.OrderID {
			ready()
		} else {
			applied(id)
		}
	}})
}

func (p Pipeline) run(ctx context.Context, db *lab.Database, s *stream, h inbox.Handler) error {
	publisher, err := outboxnats.NewPublisher(s.js, outboxnats.PublisherConfig{})
	if err != nil {
		return err
	}
	relay, err := p.New(db, publisher)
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
	_, err := tx.Exec(ctx, "INSERT INTO reserved VALUES ($1)", o.OrderID)
	return err
}

// reportingInbox calls applied after each handler commit.
type reportingInbox struct {
	*inbox.Inbox[pgx.Tx]
	applied func(order uuid.UUID)
}

func (r reportingInbox) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	outcome, err := r.Inbox.Handle(ctx, m)
	if outcome == inbox.OutcomeApplied {
		r.applied(uuid.MustParse(m.Key))
	}
	return outcome, err
}

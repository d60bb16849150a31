package rival

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ThreeDotsLabs/watermill"
	wmnats "github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"golang.org/x/sync/errgroup"
)

// Router is Pipeline built from Watermill: its forwarder, its publisher and subscriber for
// JetStream, and a router whose handler records message ids in the same transaction as its effect.
type Router struct{ Forwarder }

// Name implements Follower.
func (Router) Name() string { return "Watermill's forwarder and router" }

// Prepare implements Follower.
func (r Router) Prepare(ctx context.Context, db *lab.Database) error {
	_, err := db.Exec(ctx, createReserved+"CREATE TABLE handled (message_id uuid PRIMARY KEY)")
	return errors.Join(err, r.Forwarder.Prepare(ctx, db))
}

// Follow implements Path.
func (r Router) Follow(
	ctx context.Context, db *lab.Database, ready func(), applied func(uuid.UUID),
) error {
	return r.follow(ctx, throughJetStream, db, ready, applied)
}

func (r Router) follow(
	ctx context.Context, through watermillBroker, db *lab.Database,
	ready func(), applied func(uuid.UUID),
) error {
	applied, err := probe(ready, applied, func(o []Order) error { return r.Fill(ctx, db, o) })
	if err != nil {
		return err
	}
	stored, err := r.subscriber(db, sql.NewDefaultBackoffManager(r.poll(), 0))
	if err != nil {
		return err
	}
	handleOnce := func(id string, o Order) (fresh bool, err error) {
		err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			tag, err := tx.Exec(ctx, "INSERT INTO handled VALUES ($1) ON CONFLICT DO NOTHING", id)
			fresh = tag.RowsAffected() == 1
			if !fresh {
				return err
			}
			return reserve(ctx, tx, o)
		})
		return fresh, err
	}
	return route(ctx, through, stored, applied, handleOnce)
}

// watermillBroker starts a server, and calls run with Watermill's publisher and subscribers for it.
type watermillBroker func(
	ctx context.Context, run func(message.Publisher, ...message.Subscriber) error,
) error

func throughJetStream(
	ctx context.Context, run func(message.Publisher, ...message.Subscriber) error,
) error {
	return withStream(ctx, func(s *stream) error {
		publisher, subscriber, err := watermillOnNATS(s.js.Conn().ConnectedUrl())
		if err != nil {
			return err
		}
		return run(publisher, subscriber)
	})
}

// route forwards the stored messages to a new stream, and calls handleOnce for each delivery.
func route(
	ctx context.Context, through watermillBroker, stored message.Subscriber,
	applied func(uuid.UUID), handleOnce func(id string, o Order) (fresh bool, err error),
) error {
	handle := func(m *message.Message) error {
		var o Order
		if err := json.Unmarshal(m.Payload, &o); err != nil {
			return err
		}
		fresh, err := handleOnce(m.UUID, o)
		if fresh && err == nil {
			applied(o.OrderID)
		}
		return err
	}
	return through(ctx, func(publisher message.Publisher, subscribers ...message.Subscriber) error {
		forwarder, err := newForwarder(stored, publisher)
		if err != nil {
			return err
		}
		router := message.NewDefaultRouter(watermill.NopLogger{})
		for i, subscriber := range subscribers {
			name := fmt.Sprint("stock ", i)
			router.AddConsumerHandler(name, Order{}.EventType().Topic, subscriber, handle)
		}
		group, running := errgroup.WithContext(ctx)
		group.Go(func() error { return forwarder.Run(running) })
		group.Go(func() error { return router.Run(running) })
		return errors.Join(group.Wait(), publisher.Close())
	})
}

// watermillOnNATS handles as many messages at once as outboxnats does, although that gives up the
// order of keys, and does not wait for acknowledgements to be confirmed.
func watermillOnNATS(url string) (message.Publisher, message.Subscriber, error) {
	js := wmnats.JetStreamConfig{
		TrackMsgId: true, AckAsync: true, DurablePrefix: "stock",
		SubscribeOptions: []nats.SubOpt{nats.DeliverAll(), nats.ManualAck()},
	}
	p, err := wmnats.NewPublisher(wmnats.PublisherConfig{URL: url, JetStream: js}, nil)
	if err != nil {
		return nil, nil, err
	}
	s, err := wmnats.NewSubscriber(wmnats.SubscriberConfig{
		URL: url, JetStream: js, QueueGroupPrefix: "stock", SubscribersCount: 16,
	}, nil)
	return p, s, err
}

package rival

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/reader"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	outboxsubscribe "github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// redisServer is a Valkey process of a measurement's own.
type redisServer struct{ *redisenv.Server }

func withRedis(ctx context.Context, f func(redisServer) error) error {
	server, err := redisenv.Start(ctx, redisenv.Valkey)
	if err != nil {
		return err
	}
	return errors.Join(f(redisServer{server}), server.Close())
}

// drainToRedis times a drain, and returns an error unless the stream then holds n entries.
func drainToRedis(
	ctx context.Context, n int, drain func(redisServer) (time.Duration, error),
) (took time.Duration, err error) {
	err = withRedis(ctx, func(s redisServer) (err error) {
		if took, err = drain(s); err != nil {
			return err
		}
		client := s.client()
		defer client.Close()
		length, err := client.XLen(ctx, Order{}.EventType().Topic).Result()
		return errors.Join(err, exactly(n, length))
	})
	return took, err
}

func (s redisServer) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: s.Address(), ReadTimeout: stopLimit})
}

// withTransport calls f with our transport and its publisher. The handler may be nil.
func (s redisServer) withTransport(
	ctx context.Context, handler inbox.Handler,
	f func(transport.Transport, transport.Topology, outbox.Publisher) error,
) error {
	over := outboxredis.NewTransport(s.URL(), outboxredis.TransportConfig{})
	defer over.Close()
	topology := reader.Backlog{Topic: Order{}.EventType().Topic}.Topology(handler)
	publisher, err := over.Publisher(ctx, topology)
	if err := errors.Join(err, over.Ensure(ctx, topology)); err != nil {
		return err
	}
	return f(over, topology, publisher)
}

func (s redisServer) watermillPublisher() (message.Publisher, error) {
	return redisstream.NewPublisher(redisstream.PublisherConfig{Client: s.client()}, nil)
}

// RelayToRedis is the relay with the publisher of outboxredis and its defaults.
type RelayToRedis struct{ Relay }

// Drain implements Contestant.
func (r RelayToRedis) Drain(ctx context.Context, db *lab.Database, n int) (time.Duration, error) {
	return drainToRedis(ctx, n, func(s redisServer) (took time.Duration, err error) {
		err = s.withTransport(ctx, nil,
			func(_ transport.Transport, _ transport.Topology, p outbox.Publisher) (err error) {
				took, err = r.drain(ctx, db, n, p)
				return err
			})
		return took, err
	})
}

// ForwarderToRedis is Watermill's forwarder with the publisher of watermill-redisstream.
type ForwarderToRedis struct{ Forwarder }

// Drain implements Contestant.
func (f ForwarderToRedis) Drain(
	ctx context.Context, db *lab.Database, n int,
) (time.Duration, error) {
	return drainToRedis(ctx, n, func(s redisServer) (time.Duration, error) {
		publisher, err := s.watermillPublisher()
		if err != nil {
			return 0, err
		}
		defer publisher.Close()
		return f.drain(ctx, db, n, func(m *message.Message) error {
			return publisher.Publish(Order{}.EventType().Topic, m)
		})
	})
}

// RedisPipeline is a Pipeline through Redis Streams.
type RedisPipeline struct{ Pipeline }

// Follow implements Path.
func (p *RedisPipeline) Follow(
	ctx context.Context, db *lab.Database, ready func(), applied func(uuid.UUID),
) error {
	applied, err := probe(ready, applied, func(o []Order) error { return p.Fill(ctx, db, o) })
	if err != nil {
		return err
	}

	run := func(over transport.Transport, t transport.Topology, publisher outbox.Publisher) error {
		relay, err := outbox.NewRelay(p.store, publisher, Silent(outbox.Config{}))
		if err != nil {
			return err
		}
		subscriber, err := over.Subscriber(ctx, t, t.Consumers[0],
			outboxsubscribe.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return relay.Run(ctx) })
		group.Go(func() error { return subscriber.Run(ctx) })
		return group.Wait()
	}
	return withRedis(ctx, func(s redisServer) error {
		return s.withTransport(ctx, reportingInbox[pgx.Tx]{p.inbox(), applied}, run)
	})
}

// RedisRouter is a Router through watermill-redisstream.
type RedisRouter struct{ Router }

// Follow implements Path.
func (r RedisRouter) Follow(
	ctx context.Context, db *lab.Database, ready func(), applied func(uuid.UUID),
) error {
	return r.follow(ctx, throughRedis, db, ready, applied)
}

// throughRedis is a watermillBroker. Each of Watermill's subscribers handles one message at a time,
// so there are as many as outboxredis has handlers, although that gives up the order of keys.
func throughRedis(
	ctx context.Context, run func(message.Publisher, ...message.Subscriber) error,
) error {
	return withRedis(ctx, func(s redisServer) error {
		publisher, err := s.watermillPublisher()
		if err != nil {
			return err
		}
		subscribers := make([]message.Subscriber, 16)
		for i := range subscribers {
			subscribers[i], err = redisstream.NewSubscriber(redisstream.SubscriberConfig{
				Client: s.client(), ConsumerGroup: "stock", DisableIndefiniteInitialBlock: true,
			}, nil)
			if err != nil {
				return err
			}
		}
		return run(publisher, subscribers...)
	})
}

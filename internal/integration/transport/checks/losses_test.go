//go:build unix && servers

package checks_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// things is the topic of the fixture's consumer.
const things = "things"

// lossyBroker is a broker that a test can make lose the events of things.
type lossyBroker struct {
	open func(acceptLoss bool) transport.Transport
	// setLossy changes a setting that holds the topic. The remedy is a part of its description.
	setLossy func(bool)
	remedy   string
	// expire removes the topic's messages, as its retention would.
	expire func()
}

func lossyRedis(t *testing.T, name, safe, lossy string) lossyBroker {
	server := redisenv.New(t, redisenv.Default(), "maxmemory 1gb")
	admin := redis.NewClient(
		&redis.Options{Addr: server.Address(), ReadTimeout: eventually.Patience})
	t.Cleanup(func() { _ = admin.Close() })
	return lossyBroker{
		open: func(accept bool) transport.Transport {
			config := outboxredis.TransportConfig{AcceptLoss: accept}
			return outboxredis.NewTransport(server.URL(), config)
		},
		setLossy: func(isLossy bool) {
			value := map[bool]string{false: safe, true: lossy}[isLossy]
			check(t, admin.ConfigSet(t.Context(), name, value).Err())
		},
		remedy: "set " + name + " " + safe,
	}
}

func lossyNATS(t *testing.T) lossyBroker {
	conn, err := nats.Connect(natsenv.New(t).URL(), nats.Timeout(eventually.Patience))
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	update := func(config jetstream.StreamConfig) jetstream.Stream {
		config.Name = things
		stream, err := js.CreateOrUpdateStream(t.Context(), config)
		check(t, err)
		return stream
	}
	return lossyBroker{
		open: func(accept bool) transport.Transport {
			return outboxnats.NewTransport(js, outboxnats.TransportConfig{AcceptLoss: accept})
		},
		setLossy: func(isLossy bool) {
			var config jetstream.StreamConfig
			if isLossy {
				config.Retention = jetstream.InterestPolicy
			}
			update(config)
		},
		remedy: "set Retention to LimitsPolicy",
		expire: func() {
			stream := update(jetstream.StreamConfig{MaxAge: time.Second})
			eventually.True(t, "the messages expire", func() bool {
				info, err := stream.Info(t.Context())
				return err == nil && info.State.Msgs == 0
			})
			update(jetstream.StreamConfig{MaxAge: time.Hour})
		},
	}
}

func lossyKafka(t *testing.T) lossyBroker {
	options := []kgo.Opt{
		kgo.SeedBrokers(kafkaenv.New(t).Addresses()...),
		kgo.HeartbeatInterval(100 * time.Millisecond),
	}
	admin, err := kadm.NewOptClient(options...)
	check(t, err)
	t.Cleanup(admin.Close)
	creator := outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 2})
	check(t, transporttest.EnsureTopics(t.Context(), creator, things))
	return lossyBroker{
		open: func(accept bool) transport.Transport {
			config := outboxkafka.TransportConfig{Partitions: 1, AcceptLoss: accept}
			return outboxkafka.NewTransport(options, config)
		},
		setLossy: func(isLossy bool) {
			policy := map[bool]string{false: "delete", true: "compact"}[isLossy]
			_, err := admin.AlterTopicConfigs(t.Context(),
				[]kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, things)
			check(t, err)
		},
		remedy: "set cleanup.policy to delete",
		expire: func() {
			ends, err := admin.ListEndOffsets(t.Context(), things)
			check(t, err)
			_, err = admin.DeleteRecords(t.Context(), ends.Offsets())
			check(t, err)
		},
	}
}

// lossyRabbitMQ has no management URL, so the relay has to find the setting through AMQP. It
// runs version 3, because later ones can keep a transient exchange.
func lossyRabbitMQ(t *testing.T) lossyBroker {
	node := rabbitmqenv.New(t, rabbitmqenv.System)
	server := outboxrabbitmq.Server{URLs: []string{rabbitmqenv.URL(node.Address())}}
	call := func(method, path, body string) {
		_, err := node.API(t.Context(), method, path, body)
		check(t, err)
	}
	return lossyBroker{
		open: func(accept bool) transport.Transport {
			config := outboxrabbitmq.TransportConfig{AcceptLoss: accept}
			return outboxrabbitmq.NewTransport(server, config)
		},
		setLossy: func(isLossy bool) {
			const exchange = "exchanges/%2F/" + things
			if isLossy {
				call("PUT", exchange, `{"type": "fanout", "durable": false}`)
				return
			}
			call("DELETE", exchange, "")
			call("PUT", exchange, `{"type": "fanout", "durable": true}`)
			call("POST", "bindings/%2F/e/"+things+"/q/outboxgen.conformance.witness", "{}")
		},
		remedy: "replace it with a durable exchange",
	}
}

// shop is a generated service on a lossyBroker.
type shop struct {
	*testing.T
	lossyBroker
	store             *events.Store
	handled, problems atomic.Int64
}

func (s *shop) HandleThingHappenedV1(
	context.Context, events.WitnessTx, events.ThingHappenedV1,
) error {
	s.handled.Add(1)
	return nil
}

func (s *shop) Observe(m metrics.Measurement) {
	if m.Metric == metric.BrokerProblems {
		s.problems.Store(int64(m.Value))
	}
}

func (s *shop) config(acceptLoss bool, roles ...string) service.Config {
	return service.Config{
		Store: s.store, Handlers: events.Handlers{Witness: s}.Bind(s.store), Roles: roles,
		Transport: s.open(acceptLoss), Metrics: s,
		Logger: slog.New(slog.NewTextHandler(s.Output(), nil)),
	}
}

func (s *shop) start(acceptLoss bool, roles ...string) (stop func()) {
	return servicetest.Start(s, s.config(acceptLoss, roles...)).Stop
}

func (s *shop) enqueue(key string) {
	check(s.T, s.store.Transact(s.Context(), func(tx *sql.Tx) error {
		_, err := s.store.Enqueue(s.Context(), tx, events.ThingHappenedV1{Entity: key, N: 1})
		return err
	}))
}

func (s *shop) pending() int {
	backlog, err := s.store.CountBacklog(s.Context(), storage.CountBacklogParams{Limit: 100})
	check(s.T, err)
	return int(backlog.Pending)
}

func (s *shop) awaitStatus(texts ...string) {
	s.Helper()
	eventually.Succeeds(s, func() error {
		output, _ := servicetest.Try(s, operate.Config{Service: s.config(false)}, "status")
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
				return fmt.Errorf("status lacks %q:\n%s", text, output)
			}
		}
		return nil
	})
}

func (s *shop) awaitAlert(want bool) {
	s.Helper()
	eventually.Equal(s, "the alert", func() bool { return s.problems.Load() > 0 }, want)
}

func TestServersEventsStayInTheOutboxUntilTheBrokerCanKeepThem(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) lossyBroker{
		"kafka": lossyKafka, "nats": lossyNATS, "rabbitmq": lossyRabbitMQ,
		"redis without a file": func(t *testing.T) lossyBroker {
			return lossyRedis(t, "appendonly", "yes", "no")
		},
		"redis with eviction": func(t *testing.T) lossyBroker {
			return lossyRedis(t, "maxmemory-policy", "noeviction", "allkeys-lru")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &shop{T: t, lossyBroker: start(t), store: newStore(t)}
			s.setLossy(true)
			stop := s.start(true)
			s.enqueue("accepted")
			eventually.Equal(t, "the pending events", s.pending, 0)
			stop()

			s.enqueue("held")
			s.start(false)
			s.awaitStatus("it is held until the broker can keep its events", s.remedy)
			s.awaitAlert(true)
			if n := s.pending(); n != 1 {
				t.Fatalf("%d events are pending, want 1", n)
			}

			before := s.handled.Load()
			s.setLossy(false)
			eventually.Equal(t, "the pending events", s.pending, 0)
			eventually.True(t, "it is handled", func() bool { return s.handled.Load() > before })
			s.awaitAlert(false)
		})
	}
}

func TestServersExpiredMessagesRaiseAnAlertThatOutlastsARestart(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) lossyBroker{
		"kafka": lossyKafka, "nats": lossyNATS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &shop{T: t, lossyBroker: start(t), store: newStore(t)}
			stop := s.start(false)
			s.enqueue("handled")
			eventually.Equal(t, "the handled events", s.handled.Load, 1)
			s.awaitAlert(false)
			stop()

			for _, key := range []string{"a", "b", "c", "d"} {
				s.enqueue(key)
			}
			stop = s.start(false, "relay")
			eventually.Equal(t, "the pending events", s.pending, 0)
			stop()
			s.expire()

			stop = s.start(false)
			s.awaitAlert(true)
			s.awaitStatus("consumer witness: topic things:", "so events may be lost")
			stop()

			s.problems.Store(0)
			s.start(false)
			s.awaitAlert(true)
		})
	}
}

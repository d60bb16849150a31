//go:build unix && servers

package redis_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func (w *world) restart() { check(w.T, w.server.Restart(w.Context())) }

func TestServersPublisherConformance(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	transporttest.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
		w := open(t, build, "proto-max-bulk-len 1mb", redisenv.SurvivesKill)
		return conformance.PublisherHarness{
			Publisher: w.publisher, MaxBytes: 1 << 20, Receive: w.receiver(),
			Stop: w.server.Kill, Restart: w.restart,
		}
	})
}

// receiver passes on what a subscriber delivers. The subscriber starts with the first call, so that
// a restart of the server does not make it repeat anything.
func (w *world) receiver() func(context.Context, int) ([]outbox.Message, error) {
	received := make(chan outbox.Message, 10_000)
	r := w.subscribe()
	r.before = func(m *outbox.Message) error {
		received <- *m
		return nil
	}
	return func(ctx context.Context, n int) (all []outbox.Message, _ error) {
		if r.stop == nil {
			w.start(r)
		}
		for range n {
			select {
			case m := <-received:
				all = append(all, m)
			case <-ctx.Done():
				return all, ctx.Err()
			}
		}
		return all, nil
	}
}

func TestServersSubscriberConformance(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	conformance.TestSubscriber(t,
		func(t *testing.T, ackWait time.Duration) conformance.SubscriberHarness {
			return open(t, build, redisenv.SurvivesKill).subscriberHarness(ackWait)
		})
}

func (w *world) subscriberHarness(ackWait time.Duration) conformance.SubscriberHarness {
	add := func(fields ...any) func(context.Context) error {
		return func(ctx context.Context) error {
			return w.admin.Do(ctx, append([]any{"xadd", topic, "*"}, fields...)...).Err()
		}
	}
	// Only the cases with a crash need a lease to expire. A stall must not move it in the others.
	lease := time.Hour
	if ackWait <= time.Second {
		lease = time.Second
	}
	observer := w.subscribe()

	return conformance.SubscriberHarness{
		Publisher: w.publisher, SingleActive: true, Stop: w.server.Kill, Restart: w.restart,
		PublishForeign:   add("payload", "hello"),
		PublishMalformed: add("ce-specversion", "1.0", "ce-type", "thing.happened@1"),
		Unsettled: func(ctx context.Context) (int, error) {
			lag, err := observer.Lag(ctx)
			return int(lag), err
		},
		Subscribe: func(h inbox.Handler, config subscribe.Config) (conformance.Member, error) {
			return w.member(lease, h, config)
		},
	}
}

func (w *world) member(
	lease time.Duration, h inbox.Handler, config subscribe.Config,
) (conformance.Member, error) {
	type counting interface {
		Run(context.Context) error
		Stats() subscribe.Stats
	}
	proxy := tcpproxy.New(w.T, w.server.Address())
	over := newTransport(w.T, "redis://"+proxy.Address(), outboxredis.TransportConfig{Lease: lease})
	t := topology(h)
	s, err := over.Subscriber(w.Context(), t, t.Consumers[0], config)
	if err != nil {
		return conformance.Member{}, err
	}
	return conformance.Member{Subscriber: s.(counting), Crash: func() { proxy.Lead("") }}, nil
}

func TestServersTransportConformance(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	server := redisenv.New(t, build, userWithListedRights("shop.*"))
	as := func(password string) transport.Transport {
		url := "redis://shop:" + password + "@" + server.Address()
		return outboxredis.NewTransport(url, outboxredis.TransportConfig{})
	}
	conformance.TestTransport(t, conformance.TransportHarness{
		Open:  func() transport.Transport { return as(password) },
		Names: func() []string { return names(t, server) }, WantNames: wantNames,
		Unauthenticated: as, Stop: server.Kill,
	})
}

func TestServersTransportConformanceOnACluster(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	nodes := redisenv.NewCluster(t, build)
	conformance.TestTransport(t, conformance.TransportHarness{
		Open: func() transport.Transport {
			return outboxredis.NewTransport(nodes[0].URL(), outboxredis.TransportConfig{})
		},
		Names: func() []string { return names(t, nodes...) }, WantNames: wantNames,
	})
}

var wantNames = []string{
	"shop.old", "shop.old acme.shop.stock",
	"shop.orders", "shop.orders acme.shop.mail", "shop.orders acme.shop.stock",
}

// names lists the servers' streams and their groups.
func names(t *testing.T, servers ...*redisenv.Server) (all []string) {
	for _, server := range servers {
		admin := connect(t, server)
		keys, err := admin.Keys(t.Context(), "*").Result()
		check(t, err)
		for _, key := range keys {
			if strings.HasPrefix(key, "{") { // a lease, or another key beside a stream
				continue
			}
			all = append(all, key)
			groups, err := admin.XInfoGroups(t.Context(), key).Result()
			check(t, err)
			for _, g := range groups {
				all = append(all, key+" "+g.Name)
			}
		}
	}
	return all
}

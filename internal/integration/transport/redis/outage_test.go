//go:build unix && servers

package redis_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

func (w *world) wantOutage(text string) {
	w.Helper()
	err := w.publisher.Publish(w.Context(), event(password))
	if !errors.Is(err, outbox.ErrUnreachable) || errors.Is(err, outbox.ErrPermanent) {
		w.Errorf("got %v, want an outage", err)
	}
	wantText(w.T, err, text)
	wantNoText(w.T, err, password)
}

// publishEventually repeats each event until it is accepted, as a relay does.
func (w *world) publishEventually(payloads ...string) {
	w.Helper()
	for _, payload := range payloads {
		m := event(payload)
		eventually.Succeeds(w.T, func() error { return w.publisher.Publish(w.Context(), m) })
	}
}

func (w *world) follow(primary *redisenv.Server) {
	host, port, _ := strings.Cut(primary.Address(), ":")
	w.do("replicaof", host, port)
}

func TestServersFullServerIsAnOutageAndCanBeDrained(t *testing.T) {
	for _, policy := range []string{"noeviction", "volatile-lru"} { // which evicts the lease
		t.Run(policy, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.publish("a", "b")
				w.do("config", "set", "maxmemory", "1")
				w.wantOutage("the server is full")

				w.use(w.server.URL(), outboxredis.TransportConfig{Retention: 1})
				r := w.start(w.subscribe())
				w.wantHandled(r, "a", "b")
				eventually.Equal(w.T, "the stream", w.payloads, nil)
				wantNoText(w.T, w.findings(), "problem")

				w.do("config", "set", "maxmemory", "0")
				w.publish("c")
				w.wantHandled(r, "a", "b", "c")
			}, "maxmemory-policy "+policy)
		})
	}
}

func TestServersBatchThatFillsTheServerKeepsItsStoredEvents(t *testing.T) {
	inWorld(t, func(w *world) {
		var batch []*outbox.Message
		for range 100 {
			batch = append(batch, event(strings.Repeat("x", 200_000)))
		}
		stored := 0
		for _, err := range w.publisher.(outbox.BatchPublisher).PublishBatch(w.Context(), batch) {
			if err == nil {
				stored++
			} else {
				wantText(w.T, err, "the server is full")
			}
		}
		if n := len(w.entries()); stored != n || n == 0 || n == len(batch) {
			w.Errorf("%d events count as stored and the stream has %d, want equal parts",
				stored, n)
		}
	}, "maxmemory 10mb")
}

func TestServersKeyOfAnotherTypeIsAnOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("set", topic, "text")
		w.wantOutage("WRONGTYPE")
		wantText(w.T, w.findings(), "problem topic "+topic+": WRONGTYPE")
	})
}

func TestServersUnknownCommandDoesNotQuoteTheEvent(t *testing.T) {
	inWorld(t, func(w *world) {
		m := event("a")
		m.Headers = map[string]string{"account": password}
		err := w.publisher.Publish(w.Context(), m)
		wantText(w.T, err, "unknown command")
		wantNoText(w.T, err, password)
	}, `rename-command XADD ""`)
}

func TestServersCancelledPublishLeavesASilentServer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("client", "pause", eventually.Patience.Milliseconds(), "write")
		ctx, cancel := context.WithCancel(w.Context())
		result := make(chan error, 1)
		go func() { result <- w.publisher.Publish(ctx, event("a")) }()
		eventually.True(w.T, "the publish is blocked", func() bool {
			return strings.Contains(w.admin.ClientList(w.Context()).Val(), "cmd=xadd")
		})

		cancel()
		err := eventually.Receive(w.T, "the publish", result)
		if !errors.Is(err, context.Canceled) {
			w.Errorf("got %v, want %v", err, context.Canceled)
		}
	})
}

func TestServersTooFewReplicasAreAnOutageWithoutFurtherCopies(t *testing.T) {
	inWorld(t, func(w *world) {
		w.use(w.server.URL(), outboxredis.TransportConfig{Replicas: 1})
		wantText(w.T, w.findings(), "problem the server has 0 of the 1 replicas")
		w.wantOutage("too few replicas")
		w.wantOutage("too few replicas")
		if n := len(w.entries()); n != 1 {
			w.Errorf("the stream has %d entries, want only the first attempt", n)
		}

		standby := open(w.T, w.build)
		standby.follow(w.server)
		w.publishEventually("a")
		wantText(w.T, standby.payloads(), "a")
		if findings := w.findings(); findings != "" {
			w.Errorf("with a replica, got %s", findings)
		}

		wantText(w.T, standby.findings(), "problem the server is a replica")
	})
}

func TestServersSilentReplicaIsAnOutageWithoutFurtherCopies(t *testing.T) {
	inWorld(t, func(w *world) {
		standby, link := open(w.T, w.build), tcpproxy.New(w.T, w.server.Address())
		host, port, _ := strings.Cut(link.Address(), ":")
		standby.do("replicaof", host, port)
		w.use(w.server.URL(), outboxredis.TransportConfig{Replicas: 1})
		w.publishEventually("a")
		before := len(w.entries())

		link.Silence()
		for range 3 {
			w.wantOutage("too few replicas")
		}
		if n := len(w.entries()) - before; n != 1 {
			w.Errorf("the stream has %d new entries, want only the first attempt", n)
		}
	})
}

func TestServersLastReplicaIsForgottenOnlyIfEventsAreRetained(t *testing.T) {
	inWorld(t, func(w *world) {
		standby, key := open(w.T, w.build), "{"+topic+"}::replicas"
		standby.follow(w.server)
		eventually.True(w.T, "the replica is recorded", func() bool {
			w.use(w.server.URL(), outboxredis.TransportConfig{})
			return w.admin.Get(w.Context(), key).Val() == "1"
		})
		w.publishEventually("a")
		wantText(w.T, standby.payloads(), "a")

		// A process that has never seen the replica waits for it too.
		standby.server.Kill()
		eventually.True(w.T, "the replica is gone", func() bool {
			return strings.Contains(w.admin.Info(w.Context()).Val(), "connected_slaves:0")
		})
		w.use(w.server.URL(), outboxredis.TransportConfig{AcceptLoss: true})
		w.publish("b")
		w.use(w.server.URL(), outboxredis.TransportConfig{})
		w.wantOutage("delete the key " + key)
		wantText(w.T, w.findings(), "problem the server has 0 of the 1 replicas")

		w.backdateShortage(0)
		w.use(w.server.URL(), outboxredis.TransportConfig{})
		w.wantOutage("delete the key " + key)

		retained := topology(nil)
		retained.RetainsEvents = true
		var err error
		w.publisher, err = w.transport.Publisher(w.Context(), retained)
		check(w.T, err)
		w.backdateShortage(0)
		w.publishEventually("c")
	})
}

// backdateShortage records that only some replicas have been online for a long time.
func (w *world) backdateShortage(online int) {
	w.do("set", "{"+topic+"}::shortage", fmt.Sprint(online, 1))
}

// Relays of release 0.9 also record too many replicas, if one has reconnected.
func TestServersEventsContinueWithFewerReplicas(t *testing.T) {
	inWorld(t, func(w *world) {
		key := "{" + topic + "}::replicas"
		open(w.T, w.build).follow(w.server)
		eventually.True(w.T, "the replica is online", func() bool {
			return strings.Contains(w.admin.Info(w.Context()).Val(), "state=online")
		})

		w.do("set", key, 2) // two of three servers are a majority
		w.use(w.server.URL(), outboxredis.TransportConfig{})
		w.publishEventually("a")

		w.do("set", key, 4)
		w.do("del", "{"+topic+"}::shortage")
		w.use(w.server.URL(), outboxredis.TransportConfig{})
		w.wantOutage("too few replicas")

		w.backdateShortage(1)
		w.publishEventually("b")
		wantNoText(w.T, w.findings(), "problem")
	})
}

// A managed service fails over by changing a DNS name, and keeps the old primary's connections.
func TestServersClientsLeaveADemotedPrimary(t *testing.T) {
	inWorld(t, func(w *world) {
		next := open(w.T, w.build)
		next.follow(w.server)
		proxy := tcpproxy.New(w.T, w.server.Address())
		w.use("redis://"+proxy.Address(), outboxredis.TransportConfig{Replicas: 1})
		r := w.start(w.subscribe())
		w.publishEventually("a")
		w.wantHandled(r, "a")

		next.do("replicaof", "no", "one")
		w.follow(next.server)
		proxy.Redirect(next.server.Address())
		w.publishEventually("b")
		w.wantHandled(r, "a", "b")
	})
}

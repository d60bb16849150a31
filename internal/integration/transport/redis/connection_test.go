//go:build unix && servers

package redis_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

// fillPool leaves the transport with n idle connections, by making n publishes wait together.
func (w *world) fillPool(n int) {
	w.Helper()
	w.do("client", "pause", eventually.Patience.Milliseconds(), "write")
	var publishing sync.WaitGroup
	for range n {
		publishing.Go(func() {
			if err := w.publisher.Publish(w.Context(), event("filler")); err != nil {
				w.Error(err)
			}
		})
	}
	eventually.True(w.T, "the publishes are blocked", func() bool {
		return strings.Count(w.admin.ClientList(w.Context()).Val(), "cmd=xadd") >= n
	})
	w.do("client", "unpause")
	publishing.Wait()
}

func TestServersSilentPoolCostsOnePublish(t *testing.T) {
	inWorld(t, func(w *world) {
		proxy := tcpproxy.New(w.T, w.server.Address())
		w.use("redis://"+proxy.Address(), outboxredis.TransportConfig{})
		w.fillPool(8)

		proxy.Silence()
		w.wantOutage("timeout")
		w.publish("a")
	})
}

func TestServersSilentReadResumesAndSilenceDoesNotBlockTheStop(t *testing.T) {
	inWorld(t, func(w *world) {
		producer := w.publisher
		proxy := tcpproxy.New(w.T, w.server.Address())
		w.use("redis://"+proxy.Address(), outboxredis.TransportConfig{})
		w.publisher = producer
		r := w.start(w.subscribe())
		w.publish("a")
		w.wantHandled(r, "a")

		proxy.Silence()
		w.publish("b", "c")
		w.wantHandled(r, "a", "b", "c")

		proxy.Silence()
		r.stop()
		check(w.T, w.transport.Close())
	})
}

// watch starts a Sentinel for the world's server.
func (w *world) watch(settings ...string) *redisenv.Server {
	monitor := "sentinel monitor events " + strings.Replace(w.server.Address(), ":", " ", 1) + " 1"
	return redisenv.New(w.T, w.build, append([]string{monitor}, settings...)...)
}

func TestServersSilentHostOfTheURLIsPassedOver(t *testing.T) {
	inWorld(t, func(w *world) {
		silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts its connections
		check(w.T, err)
		defer silent.Close()
		url := fmt.Sprintf("redis://%s?addr=%s&master_name=events", silent.Addr(),
			w.watch().Address())
		over := newTransport(w.T, url, outboxredis.TransportConfig{})

		eventually.Succeeds(w.T, func() error {
			ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second) // as a relay does
			defer cancel()
			return over.Ensure(ctx, topology(nil))
		})
	})
}

// The former primary stays up and writable, so only the Sentinel can tell the client to leave it.
func TestServersFailoverIsFollowedAfterTheSentinelsConnectionsGoSilent(t *testing.T) {
	inWorld(t, func(w *world) {
		sentinel, next := w.watch(), open(w.T, w.build)
		proxy := tcpproxy.New(w.T, sentinel.Address())
		w.use("redis://"+proxy.Address()+"?master_name=events", outboxredis.TransportConfig{})
		w.publish("a")

		proxy.Silence()
		proxy.Redirect(next.watch().Address())
		eventually.True(w.T, "events reach the new primary", func() bool {
			_ = w.publisher.Publish(w.Context(), event("b"))
			return len(next.entries()) > 0
		})
	})
}

func TestServersClosedConnectionsDoNotMakeOtherKeysWaitForASlowHandler(t *testing.T) {
	inWorld(t, func(w *world) {
		var calls atomic.Int64
		finish := make(chan struct{})
		r := w.subscribe()
		r.before = func(m *outbox.Message) error {
			if m.Key == "slow" {
				calls.Add(1)
				select {
				case <-finish:
				case <-w.Context().Done():
				}
			}
			return nil
		}
		slow := event("slow")
		slow.Key = "slow"
		check(w.T, w.publisher.Publish(w.Context(), slow))
		w.start(r)
		eventually.Equal(w.T, "the slow handler's calls", calls.Load, 1)

		var want []string
		for _, payload := range []string{"a", "b", "c"} {
			w.do("client", "kill", "type", "normal")
			w.publishEventually(payload)
			want = append(want, payload)
			eventually.Equal(w.T, "the handled events", r.handled, want)
		}
		close(finish)
		w.wantHandled(r, append(want, "slow")...)
		wantNoText(w.T, r.logged(), "level=WARN")
		if n := calls.Load(); n != 1 {
			w.Errorf("the slow handler ran %d times, want once", n)
		}
	})
}

//go:build unix && servers

package redis_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

func TestServersFailoversLoseNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, servers := w.Context(), []*redisenv.Server{w.server}
		for range 2 {
			replicaOf := "replicaof " + strings.Replace(w.server.Address(), ":", " ", 1)
			servers = append(servers, redisenv.New(w.T, w.build, replicaOf))
		}
		sentinel := w.watch("sentinel down-after-milliseconds events 180000")
		watcher := connect(w.T, sentinel)
		ask := func(args ...any) error {
			return watcher.Do(ctx, append([]any{"sentinel"}, args...)...).Err()
		}
		check(w.T, ask("debug", "info-period", 500, "publish-period", 500)) // so that it is quick
		has := func(text string) bool {
			return strings.Contains(watcher.Info(ctx, "sentinel").Val(), text)
		}
		isPrimary := func(s *redisenv.Server) bool { return has("address=" + s.Address() + ",") }
		eventually.True(w.T, "the Sentinel knows the replicas",
			func() bool { return has("slaves=2") })

		url := sentinel.URL() + "?master_name=events"
		eventually.True(w.T, "both replicas are online", func() bool {
			return strings.Count(w.admin.Info(ctx, "replication").Val(), "state=online") == 2
		})

		// Only waiting for all replicas makes a planned failover safe without the relay's help.
		for _, replicas := range []int{0, 1, 2} {
			w.use(url, outboxredis.TransportConfig{Replicas: replicas})
			eventually.Equal(w.T, "the findings", w.findings, "")
		}

		var confirmed atomic.Int64
		stop := servicetest.Go(w, func(ctx context.Context) error {
			w.keepPublishing(ctx, &confirmed)
			return nil
		})
		awaitEvents := func() {
			want := confirmed.Load() + 10
			eventually.True(w.T, "events are confirmed",
				func() bool { return confirmed.Load() >= want })
		}
		for range 5 {
			awaitEvents()
			w.failOver(watcher, servers[slices.IndexFunc(servers, isPrimary)])
		}

		awaitEvents()
		primary := servers[slices.IndexFunc(servers, isPrimary)]
		primary.Kill()
		check(w.T, ask("set", "events", "down-after-milliseconds", 2000, "failover-timeout", 5000))
		eventually.True(w.T, "the failover", func() bool { return !isPrimary(primary) })
		check(w.T, ask("set", "events", "down-after-milliseconds", 180000))
		check(w.T, primary.Restart(ctx))
		awaitEvents()
		stop()

		// The consumer starts last, so that it reads only what the last primary has. The stream
		// may also have the event that was being published.
		r := w.start(w.subscribe())
		w.wantLag(r, 0)
		handled := r.handled()
		for n := range int(confirmed.Load()) {
			if n >= len(handled) || handled[n] != fmt.Sprint(n) {
				w.Fatalf("event %d of %d is lost or out of order", n, confirmed.Load())
			}
		}
		w.Logf("%d events were confirmed and handled", confirmed.Load())
	})
}

// failOver makes a Sentinel replace a running primary. A Sentinel abandons a failover that it has
// accepted if the replicas are slow to answer, so failOver asks whenever none is in progress.
func (w *world) failOver(sentinel *redis.Client, primary *redisenv.Server) {
	w.Helper()
	ctx := w.Context()
	eventually.Succeeds(w.T, func() error {
		// One reply has both the address and the flags, so a finished failover is not repeated.
		reply := redis.NewMapStringStringCmd(ctx, "sentinel", "master", "events")
		if err := sentinel.Process(ctx, reply); err != nil {
			return err
		}
		state := reply.Val()
		if net.JoinHostPort(state["ip"], state["port"]) != primary.Address() {
			return nil
		}

		if !strings.Contains(state["flags"], "failover_in_progress") {
			if err := sentinel.Do(ctx, "sentinel", "failover", "events").Err(); err != nil {
				return err
			}
		}
		return fmt.Errorf("the primary is still %s, with the flags %s", primary.Address(),
			state["flags"])
	})
}

// keepPublishing publishes the numbers from 0, and repeats each event until it is confirmed.
func (w *world) keepPublishing(ctx context.Context, confirmed *atomic.Int64) {
	pace := time.Tick(10 * time.Millisecond)
	for m := event("0"); ctx.Err() == nil; <-pace {
		if w.publisher.Publish(ctx, m) == nil {
			m = event(fmt.Sprint(confirmed.Add(1)))
		}
	}
}

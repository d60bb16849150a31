//go:build servers

package stores_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestUnmigratedStoreWaitsWithoutStoppingTheOthers(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("b")
		late, migrate := w.create("a")
		w.relist(late)
		r := w.start()
		r.awaitStores("unmigrated", 1)
		r.expectWork("b")
		migrate()
		r.expectWork("a")
		r.awaitGauge(metric.StoreFailing, 0, "a")
	})
}

// behindProxy lists a store with a proxy's address, and also returns that of its server.
func (w *world) behindProxy(l stores.Location) (_ *tcpproxy.Proxy, server string) {
	address, err := url.Parse(l.URL)
	w.must(err)
	server = address.Host
	proxy := tcpproxy.New(w.T, server)
	address.Host = proxy.Address()
	l.URL = address.String()
	w.relist(l)
	return proxy, server
}

func TestSilentDatabaseDoesNotStopTheOthers(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.add("a", "b")[0]
		direct := w.outside(a)
		proxy, _ := w.behindProxy(a)
		r := w.start()
		r.expectWork("a")
		proxy.Delay(time.Hour)
		missed := uuid.New()
		w.must(w.event(w.Context(), direct, missed))
		r.expectWork("b")
		r.awaitStores("down", 1)
		if got := r.request("a"); got != http.StatusServiceUnavailable {
			w.Errorf("the silent store got %d, want 503", got)
		}
		r.expectWork("b")
		proxy.Delay(0)
		proxy.Cut()
		w.await("a event", missed)
	}, "databases")
}

func TestRemovedStoreFinishesItsWork(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a", "b")
		started, proceed := make(chan struct{}), make(chan struct{})
		w.before = func(ctx context.Context, store, _ string) error {
			if store == "b" {
				close(started)
				<-proceed
			}
			return ctx.Err()
		}
		r := w.start()
		r.awaitStores("idle", 2)
		status := make(chan int)
		go func() { status <- r.request("b") }()
		eventually.Receive(w, "the handler", started)
		w.relist(stores.Location{Name: "b", Retired: true})
		eventually.True(w, "the store's removal", func() bool {
			return r.UseStore(w.Context(), "b",
				func(context.Context, service.Store) error { return nil }) != nil
		})
		close(proceed)
		if got := eventually.Receive(w, "the response", status); got != http.StatusOK {
			w.Errorf("the running request got %d, want 200", got)
		}
		eventually.Equal(w, "the next response", func() int { return r.request("b") }, 404)
		r.expectWork("a")
	}, "schemas", "mysql")
}

func TestOneIdempotencyKeyRunsInTwoSchemasAtOnce(t *testing.T) {
	onEach(t, func(w *world) {
		w.add("a", "b")
		started := make(chan struct{})
		held, release := context.WithCancel(w.Context())
		w.before = func(ctx context.Context, store, _ string) error {
			if store == "a" {
				close(started)
				<-held.Done()
			}
			return ctx.Err()
		}
		r := w.start()
		r.awaitStores("idle", 2)
		status := make(chan int, 1)
		go func() { status <- r.request("a") }()
		eventually.Receive(w, "the first handler", started)
		second := r.request("b")
		release()
		if first := <-status; first != 200 || second != 200 {
			w.Errorf("the requests got %d and %d, want 200", first, second)
		}
	}, "schemas", "database/sql")
}

func TestMoreStoresThanConnectionsAllProgress(t *testing.T) {
	onEach(t, func(w *world) {
		var names []string
		for n := range 12 {
			names = append(names, fmt.Sprint("s", n))
		}
		w.add(names...)
		small := func(c *service.Config) {
			c.Stores.Connections, c.Stores.Workers = 8, 2
			// With more stores than connections, each poll opens a connection. At the other tests'
			// pace, polls alone would use up the connections on a busy machine.
			c.Stores.PollInterval = 0
		}
		replicas := []*replica{w.start(small), w.start(small)}
		var all sync.WaitGroup
		for n, name := range names {
			all.Go(func() { replicas[n%2].expectWork(name) })
		}
		all.Wait()
		replicas[0].awaitStores("idle", len(names))
	}, "schemas", "databases", "mysql", "sqlite")
}

func TestRunningJobSurvivesABriefOutageOfItsStore(t *testing.T) {
	onEach(t, func(w *world) {
		a := w.add("a", "b")[0]
		w.must(w.job(w.Context(), w.outside(a), 1))
		proxy, server := w.behindProxy(a)
		var calls atomic.Int32
		running, finish := context.WithCancel(w.Context())
		w.before = func(ctx context.Context, _, label string) error {
			if label == "job 1" && calls.Add(1) == 1 {
				select {
				case <-running.Done():
				case <-ctx.Done():
				}
			}
			return ctx.Err()
		}
		r := w.start(func(c *service.Config) {
			c.Jobs.Lease, c.Jobs.DrainTimeout = 10*time.Minute, time.Millisecond
			// The relay must not wait for the lease that it could not give back.
			c.Relay.Lease, c.Stores.IdleAfter = 10*time.Minute, time.Hour
		})
		r.expectWork("a")
		eventually.True(w, "the job to start", func() bool { return calls.Load() == 1 })
		proxy.Lead("")
		r.awaitStores("down", 1)
		proxy.Lead(server)
		r.expectWork("a")
		finish()
		if w.await("a job 1"); calls.Load() != 1 {
			w.Errorf("the job ran %d times, want once", calls.Load())
		}
	}, "databases")
}

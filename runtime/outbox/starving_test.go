package outbox_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// enqueueFailing enqueues an event for each of n new keys.
func (r *refusingTopic) enqueueFailing(n int) {
	var keys []string
	for i := range n {
		keys = append(keys, fmt.Sprint(time.Now().UnixNano(), i))
	}
	r.enqueue(keys...)
}

// awaitAmongFailing enqueues two failing keys at each interval until an event has been published.
func (r *refusingTopic) awaitAmongFailing(interval time.Duration) {
	r.t.Helper()
	for end := time.Now().Add(30 * time.Minute); r.Stats().Published == 0; {
		if time.Now().After(end) {
			r.t.Fatal("the healthy event still waits")
		}
		time.Sleep(interval)
		r.enqueueFailing(2)
	}
}

// New failing keys arrive faster than the breaker tries them, and no new healthy event arrives.
func TestOpenBreakerDoesNotStarveAnOlderHealthyEvent(t *testing.T) {
	for name, c := range map[string]struct {
		hang   time.Duration
		outage time.Duration // for which the healthy key fails too
	}{
		"untried among hanging keys":      {10 * time.Second, 0},
		"untried among refused keys":      {0, 0},
		"often failed among hanging keys": {10 * time.Second, 10 * time.Minute},
		"often failed among refused keys": {0, 10 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				repaired := time.Now().Add(5*time.Minute + c.outage)
				r := startRefusing(t, func(key string) error {
					if key == "healthy" && !time.Now().Before(repaired) {
						return nil
					}
					time.Sleep(c.hang)
					return outbox.Unreachable(outboxtest.ErrRefused)
				})
				r.enqueue("first")
				time.Sleep(5 * time.Minute)
				if !r.Stats().Open {
					t.Fatal("the breaker is closed")
				}
				if c.outage == 0 {
					r.enqueue("healthy", "a", "b", "c", "d", "e", "f", "g", "h")
				} else {
					r.enqueue("healthy")
					time.Sleep(c.outage - 10*time.Second)
					r.enqueueFailing(20)
				}
				r.awaitAmongFailing(2 * time.Second)
			})
		})
	}
}

// The successor counts an attempt in advance, and then has no room for the event.
func TestOpenBreakerDoesNotStarveTheEventsOfAVanishedRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &refusingTopic{t: t, store: memstore.New(16)}
		r.answer = func(key string) error {
			if key == "healthy" {
				return nil
			}
			return outbox.Unreachable(outboxtest.ErrRefused)
		}
		r.enqueue("healthy")
		// The healthy key is in the last of the relay's shards, so it is read after newer events.
		take := eventstore.TakeParams{
			Relay: storage.ID{1}, Max: int(r.store.Pending()[0].Shard) + 1,
		}
		_, joinErr := r.store.Join(t.Context(),
			eventstore.JoinParams{Relay: take.Relay, Lease: 2 * time.Minute})
		_, takeErr := r.store.Take(t.Context(), take)
		var err error
		r.Relay, err = outbox.NewRelay(r.store, r,
			outbox.Config{Logger: slog.New(slog.DiscardHandler)})
		if err := errors.Join(joinErr, takeErr, err); err != nil {
			t.Fatal(err)
		}
		servicetest.Go(t, r.Run)
		r.awaitAmongFailing(time.Second)
	})
}

// A refusal is an answer, so the breaker stays closed, but slow refusals make the topic silent.
func TestSilentTopicDoesNotStarveAnOlderHealthyEvent(t *testing.T) {
	for _, healthy := range []string{"healthy", "h1", "h2"} { // the key decides the shard
		t.Run(healthy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startRefusing(t, func(key string) error {
					if key == healthy {
						return nil
					}
					time.Sleep(10 * time.Second)
					return outboxtest.ErrRefused
				})
				for range 30 {
					r.enqueueFailing(1)
					time.Sleep(time.Second)
				}
				r.enqueue(healthy)
				r.awaitAmongFailing(2 * time.Second)
			})
		})
	}
}

func TestExtraProbeThatHangsDoesNotDelayTheRegularProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		probed := make(chan string, 1000)
		r := startRefusing(t, func(key string) error {
			probed <- key
			if key == "oldest" {
				time.Sleep(10 * time.Second)
			}
			return outbox.Unreachable(outboxtest.ErrRefused)
		})
		r.enqueueFailing(3)
		time.Sleep(5 * time.Second)
		r.enqueue("oldest", "a", "b", "c", "d")
		last, hasHung := time.Now(), false
		for end, tick := last.Add(4*time.Minute), time.Tick(time.Second); last.Before(end); {
			select {
			case <-tick: // the regular probes therefore always find a newer event
				r.enqueueFailing(1)
			case key := <-probed:
				hasHung = hasHung || key == "oldest"
				if key != "oldest" {
					last = time.Now()
				}
			}
			if gap := time.Since(last); gap > 16*time.Second { // the longest delay is 15 seconds
				t.Fatalf("no regular probe has begun for %v", gap)
			}
		}
		if !hasHung {
			t.Error("the oldest event got no extra probe")
		}
	})
}

package outbox_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// hangingTopic acknowledges the key "healthy" unless it is down. All other calls hang.
type hangingTopic struct {
	*refusingTopic
	down    atomic.Bool
	err     error       // what a call returns after it has hung
	hanging chan string // receives the key of a call that hangs, if the test is waiting for one
}

func startHanging(t *testing.T, c outbox.Config, err error) *hangingTopic {
	h := &hangingTopic{
		refusingTopic: &refusingTopic{t: t, store: memstore.New(16)},
		err:           err, hanging: make(chan string),
	}
	c.Logger = slog.New(slog.DiscardHandler)
	if h.Relay, err = outbox.NewRelay(h.store, h, c); err != nil {
		t.Fatal(err)
	}
	servicetest.Go(t, h.Run)
	return h
}

func (h *hangingTopic) Publish(ctx context.Context, m *outbox.Message) error {
	if m.Key == "healthy" && !h.down.Load() {
		return nil
	}
	select {
	case h.hanging <- m.Key:
	default:
	}
	select {
	case <-ctx.Done():
	case <-h.t.Context().Done():
	}
	return h.err
}

// openBreaker lets one key hang on the quiet topic until its breaker is open.
func (h *hangingTopic) openBreaker(key string) {
	h.enqueue(key)
	time.Sleep(5 * time.Minute)
	if !h.Stats().Open {
		h.t.Fatal("the breaker is closed")
	}
}

func (h *hangingTopic) wantPublished(n int) {
	h.t.Helper()
	if s := h.Stats(); int(s.Published) != n || s.Dead != 0 {
		h.t.Errorf("got %d published and %d dead events, want %d and 0", s.Published, s.Dead, n)
	}
}

func TestHealthyKeyDoesNotWaitForTheProbesOfHangingKeys(t *testing.T) {
	for name, err := range map[string]error{
		"timeout":     context.DeadlineExceeded,
		"unreachable": outbox.Unreachable(outboxtest.ErrRefused),
	} {
		for _, newer := range []int{2, 30} { // the breaker keeps only a few keys in memory
			t.Run(fmt.Sprint(name, newer), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := startHanging(t, outbox.Config{}, err)
					h.openBreaker("first")
					keys := []string{"healthy"}
					for n := range newer {
						keys = append(keys, fmt.Sprint(n))
					}
					h.enqueue(keys...)
					time.Sleep(time.Duration(2*newer+10) * time.Second)
					h.wantPublished(1)
				})
			})
		}
	}
}

// The timeout is so long that the breaker is still closed when the healthy key is due.
func TestSilentTopicTriesTheKeysThatItDidNotKeepInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := outbox.Config{PublishTimeout: 5 * time.Minute, Lease: 15 * time.Minute}
		h := startHanging(t, config, context.DeadlineExceeded)
		h.enqueue("first")
		time.Sleep(time.Second)
		for n := range 12 {
			h.enqueue(fmt.Sprint(n))
		}
		time.Sleep(time.Second)
		h.enqueue("healthy")
		time.Sleep(50 * time.Second)
		h.wantPublished(1)
	})
}

func TestKeyThatTimedOutOnceGetsItsTurnAmongNewHangingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHanging(t, outbox.Config{}, context.DeadlineExceeded)
		h.openBreaker("first")
		h.down.Store(true)
		h.enqueue("healthy")
		time.Sleep(5 * time.Second)
		h.down.Store(false)
		for n := range 12 {
			h.enqueue(fmt.Sprint(n))
			time.Sleep(10 * time.Second)
		}
		h.wantPublished(1)
	})
}

func TestProbeThatOutlastsAnOutageCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHanging(t, outbox.Config{MaxAttempts: 1}, context.DeadlineExceeded)
		h.openBreaker("first")
		<-h.hanging
		h.enqueue("healthy")
		time.Sleep(11 * time.Second)
		h.wantPublished(1)
	})
}

func TestTrialsDoNotLetFailedEventsBeProbedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Minute
		config := outbox.Config{PublishTimeout: timeout, Lease: 3 * timeout}
		h := startHanging(t, config, context.DeadlineExceeded)
		h.openBreaker("first")
		tried, lastProbe := map[string]bool{"first": true}, time.Time{}
		for next := time.Tick(37 * time.Second); len(tried) < 20; {
			select {
			case now := <-next:
				h.enqueue(now.String())
			case key := <-h.hanging:
				if tried[key] {
					// An extra probe starts together with a regular one.
					if gap := time.Since(lastProbe); gap > 0 && gap < timeout {
						t.Fatalf("a probe began %v after another, which was still running", gap)
					}
					lastProbe = time.Now()
				}
				tried[key] = true
			}
		}
		if lastProbe.IsZero() {
			t.Error("no failed event was probed")
		}
	})
}

func TestTopicThatHangsForAllKeysCostsNoAttemptsAndFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		end := time.Now().Add(time.Hour)
		r := startRefusing(t, func(string) error {
			if time.Now().After(end) {
				return nil
			}
			calls.Add(1)
			time.Sleep(10 * time.Second)
			return context.DeadlineExceeded
		})
		for n := range 100 {
			r.enqueue(fmt.Sprint(n))
		}
		time.Sleep(time.Hour + 2*time.Minute)
		if s := r.Stats(); s.Dead != 0 || s.Published != 100 {
			t.Errorf("got %+v, want 100 published events", s)
		}
		// Each event gets one trial, and a probe takes over 15 seconds with its delay. Extra
		// probes are at least 30 seconds apart.
		if got := calls.Load(); got > 100+3600/15+3600/30 {
			t.Errorf("got %d calls during the outage", got)
		}
	})
}

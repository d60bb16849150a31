package subscribe_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	brokers "github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// routed is the handler of several stores.
type routed struct {
	handler inbox.Handler
	choose  func(*outbox.Message) (string, error)
}

func (r routed) ChooseStore(_ context.Context, m *outbox.Message) (string, error) {
	return r.choose(m)
}

func (r routed) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if err := delivery.From(ctx).StoreErr; err != nil {
		return inbox.OutcomeFailed, err
	}
	return r.handler.Handle(ctx, m)
}

// bySuffix routes the script's message "a1x" to the store x. It fails for the store "?".
func bySuffix(s *script) routed {
	return routed{s, func(m *outbox.Message) (string, error) {
		if store := string(m.Payload[2:]); store != "?" {
			return store, nil
		}
		return "", errors.New("whose?")
	}}
}

func TestFailingStoreDelaysItsKeyInNoOtherStore(t *testing.T) {
	for _, byKey := range []bool{false, true} {
		s := failingOn(map[string]error{"a1x": errNoStock}, "a1x", "a2y", "a3x", "a4y")
		limits := subscribe.Holding{MaxMessages: 9, MaxAge: time.Minute, ByKey: byKey}
		s.runWith(t, bySuffix(s), limits)
		s.expect(t, "ack", "a2y a4y")
		s.expect(t, "release", map[bool]string{false: "a3x a1x", true: "a3x a1x (shutdown)"}[byKey])
	}
}

func TestMessageWithoutAStoreDelaysItsKeyInAllStores(t *testing.T) {
	s := failingOn(map[string]error{"a1x": errNoStock}, "a1x", "a2y", "a3?", "a4y", "a5x")
	s.runWith(t, bySuffix(s), subscribe.Holding{MaxMessages: 9, MaxAge: day, ByKey: true})
	s.expect(t, "ack", "a2y")
	s.expect(t, "release", "(shutdown) a5x a4y a3? a1x")
}

func TestReleasedKeyTakesItsUnroutedSuccessorsAlong(t *testing.T) {
	s := failingOn(map[string]error{"a1x": inbox.ErrUnknownVersion}, "a1x", "a2?", "a3x")
	s.runWith(t, bySuffix(s), subscribe.Holding{MaxMessages: 9, MaxAge: day, ByKey: true})
	s.expect(t, "release", "a3x a2? a1x (shutdown)")
}

func TestBusyKeyOfAHangingStoreDoesNotStopFetching(t *testing.T) {
	s := &script{handle: func(ctx context.Context, name string) error {
		if strings.HasSuffix(name, "x") {
			<-ctx.Done()
		}
		return ctx.Err()
	}}
	for range 500 {
		s.pending = append(s.pending, "a1x")
	}
	s.pending = append(s.pending, "a2y")
	s.runWith(t, bySuffix(s), subscribe.Holding{MaxMessages: 999, MaxAge: time.Minute})
	s.expect(t, "ack", "a2y")
}

func TestReadingAheadOfASlowStoreResumesAsItsBacklogShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{handle: func(_ context.Context, name string) error {
			if name == "a1x" {
				time.Sleep(time.Second) // on the fake clock
			}
			return nil
		}}
		s.pending = append(slices.Repeat([]string{"a1x"}, 800), "a2y")
		subscriber, err := subscribe.New(s, bySuffix(s), subscribe.Config{MaxHeldBytes: 2 << 20})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err = cmp.Or(err, subscriber.Run(ctx)); err != nil {
			t.Fatal(err)
		}
		// Half of the budget holds about 500 messages.
		if before := slices.Index(strings.Fields(s.of("ack")), "a2y"); before < 0 || before > 350 {
			t.Errorf("the other store's message followed %d slow ones, want about 300", before)
		}
	})
}

func TestRetriesForAnUnavailableStoreLeaveHandlersForOthers(t *testing.T) {
	t.Parallel()
	const took, handlers = 100 * time.Millisecond, 16
	var attempts atomic.Int64
	s := &script{handle: func(context.Context, string) error {
		attempts.Add(1)
		time.Sleep(took) // on the fake clock
		return relayed.ErrNoStore
	}}
	for n := range 2000 {
		s.pending = append(s.pending, fmt.Sprint("a1", n))
	}
	ran := s.runWith(t, bySuffix(s), subscribe.Holding{MaxMessages: 9999, MaxAge: 3 * time.Minute})
	capacity := int64(handlers * ran / took)
	if retries := attempts.Load() - 2000; retries > capacity/2 || retries < capacity/4 {
		t.Errorf("%d retries, want just under half of %d", retries, capacity)
	}
}

func TestEachStoreKeepsKeyOrderWhileRoutingAndHandlersFail(t *testing.T) {
	const n = 600
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	fail := func() error {
		if random.IntN(4) == 0 {
			return errNoStock
		}
		return nil
	}
	b := newBroker(time.Hour)
	sent, applied, total := map[string]int32{}, map[string]int32{}, 0
	for range n {
		m := event(fmt.Sprint("store", random.IntN(3)), fmt.Sprint(random.IntN(4)))
		sent[m.Type+m.Key]++
		m.Version = sent[m.Type+m.Key]
		publish(t, b, m)
	}
	handle := func(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
		mu.Lock()
		defer mu.Unlock()
		if err := fail(); err != nil {
			return inbox.OutcomeFailed, err
		}
		total++
		if applied[m.Type+m.Key]++; m.Version != applied[m.Type+m.Key] {
			t.Errorf("%s applied event %d of key %s out of order", m.Type, m.Version, m.Key)
		}
		return inbox.OutcomeApplied, nil
	}
	run(t, &source{broker: b}, routed{handlerFunc(handle), func(m *outbox.Message) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		return m.Type, fail()
	}}, io.Discard)
	eventually.True(t, "all events", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return total >= n
	})
}

// storeMessages records the values of metric.StoreMessages by state.
type storeMessages struct{ sync.Map }

func (g *storeMessages) Observe(m metrics.Measurement) {
	if m.Metric == metric.StoreMessages {
		g.Store(m.LabelValues[1], m.Value)
	}
}

func TestSuspensionExcusesOnlyTheSuspendedStoresMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{handle: func(ctx context.Context, name string) error {
			if strings.HasSuffix(name, "x") {
				return relayed.Mark(relayed.ErrNoStore, brokers.ErrSuspended)
			}
			<-ctx.Done()
			return ctx.Err()
		}}
		s.pending = []string{"a1x", "a2x", "b1x", "a3y", "a4y"}
		subscriber, err := subscribe.New(s, bySuffix(s), subscribe.Config{})
		if err != nil {
			t.Fatal(err)
		}
		var gauge storeMessages
		expect := func(want string) {
			t.Helper()
			suspended, _ := gauge.Load("suspended")
			active, _ := gauge.Load("active")
			if got := fmt.Sprint(suspended, " suspended, ", active, " active"); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		ctx, stop := context.WithCancel(env.With(t.Context(), env.Env{Observer: &gauge}))
		time.AfterFunc(3*time.Minute, func() {
			defer stop()
			expect("3 suspended, 2 active")
		})
		limits := subscribe.Holding{MaxMessages: 9, MaxAge: day}
		if err := subscriber.RunHolding(ctx, s, limits); err != nil {
			t.Fatal(err)
		}
		expect("0 suspended, 0 active")
	})
}

func TestQuietStorePassesAnotherStoresBacklog(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(time.Hour)
			for n := range 1000 {
				key := ""
				if keyed {
					key = fmt.Sprint(n)
				}
				publish(t, b, event("busy", key))
			}
			publish(t, b, event("quiet", "a"))
			var finished atomic.Int64
			ctx, stop := context.WithTimeout(t.Context(), time.Hour)
			defer stop()
			handle := func(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
				if m.Type == "quiet" {
					stop()
				}
				time.Sleep(2 * time.Second) // on the fake clock
				if ctx.Err() == nil {
					finished.Add(1)
				}
				return inbox.OutcomeApplied, nil
			}
			byType := func(m *outbox.Message) (string, error) { return m.Type, nil }
			s, err := subscribe.New(&source{broker: b}, routed{handlerFunc(handle), byType},
				subscribe.Config{})
			if err = cmp.Or(err, s.Run(ctx)); err != nil || finished.Load() > 0 {
				t.Errorf("keyed: %v: the quiet store waited for %d messages; error: %v",
					keyed, finished.Load(), err)
			}
		})
	}
}

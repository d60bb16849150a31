package conformance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func testComesAgain(s *subscribing) {
	s.publish(message(secretKey))
	var calls atomic.Int64
	m := s.subscribe(applying(func(context.Context, *outbox.Message) error {
		switch calls.Add(1) {
		case 1:
			return errors.New("no stock")
		case 2:
			return fmt.Errorf("again: %w", inbox.ErrInFlight)
		case 3:
			return &inbox.PanicError{Value: secretPayload, Stack: "goroutine 7"}
		default:
			return nil
		}
	}), subscribe.Config{MinRetryDelay: 1, MaxRetryDelay: time.Millisecond})
	s.untilSettled(0)
	s.expectAndEnd(m, subscribe.Stats{Acknowledged: 1, Retried: 3})
	for _, want := range []string{"no stock", "attempt=1", "thing.happened@1", "goroutine 7"} {
		if !strings.Contains(m.log.String(), want) {
			s.Errorf("the log has no %q:\n%s", want, m.log)
		}
	}
	if strings.Contains(m.log.String(), "again:") {
		s.Errorf("the log has lines that are not needed:\n%s", m.log)
	}
}

// publishInTurn publishes the events from one number to another of each key: k0-00, k1-00, k0-01.
func (s *subscribing) publishInTurn(keys, from, to int) {
	s.Helper()
	for i := from; i < to; i++ {
		for k := range keys {
			s.publish(body(fmt.Sprint("k", k), fmt.Sprintf("k%d-%02d", k, i)))
		}
	}
}

func testOrderWhileRetried(s *subscribing) {
	const keys, each = 5, 12
	s.publishInTurn(keys, 0, each/2)
	var mu sync.Mutex
	last, failures := map[string]string{}, map[string]int{}
	failed := make(chan struct{}, 1)
	m := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
		mu.Lock()
		defer mu.Unlock()
		this := string(m.Payload)
		if m.Key == "k0" && failures[this] < 3 {
			failures[this]++
			waits.Signal(failed)
			return errors.New("not yet")
		}
		if this <= last[m.Key] {
			s.Errorf("%s was applied after %s", this, last[m.Key])
		}
		last[m.Key] = this
		return nil
	}), subscribe.Config{Concurrency: 3})
	eventually.Receive(s, "a failure", failed)
	s.publishInTurn(keys, each/2, each) // successors that are fetched only after the failure
	s.untilSettled(0)
	s.expectAndEnd(m, subscribe.Stats{Acknowledged: keys * each, Retried: 3 * each})
}

// testOthersContinue has a key that comes again after weeks, and not before the others are handled.
func testOthersContinue(s *subscribing) {
	const bad, good = 50, 20
	for range bad {
		s.publish(message(secretKey))
	}
	for i := range good {
		s.publish(message(fmt.Sprint(i)))
	}
	m := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
		if m.Key == secretKey {
			return errors.New("never")
		}
		return nil
	}), subscribe.Config{
		Concurrency: 2, MinRetryDelay: 10_000 * time.Hour, MaxRetryDelay: 10_000 * time.Hour,
	})
	s.untilSettled(bad)
	s.expectAndEnd(m, subscribe.Stats{Acknowledged: good, Retried: 1})
}

func testCrash(s *subscribing) {
	m := message(secretKey)
	s.publish(m)
	g := eventually.NewGate(s.Context(), s.T)
	crashed := s.subscribe(applying(func(context.Context, *outbox.Message) error {
		g.Pass()
		return nil
	}), subscribe.Config{})
	g.Await(1)
	crashed.Crash()
	again := make(chan bool, 100)
	s.subscribe(applying(func(ctx context.Context, _ *outbox.Message) error {
		again <- delivery.From(ctx).Redelivered
		return nil
	}), subscribe.Config{})
	if !eventually.Receive(s, "a redelivery", again) {
		s.Error("the handler was not told that the message had been delivered before")
	}
	g.Open()
	s.untilSettled(0)
}

// testOrderAcrossMembers has a member that ends or crashes while it handles an event of each key,
// one of which has failed, and holds later ones. Then more are published. The next member gets each
// key's events in their order, from the first that was not applied.
func testOrderAcrossMembers(crashes bool) func(*subscribing) {
	return func(s *subscribing) {
		const keys, each = 4, 30
		s.publishInTurn(keys, 0, each/2)
		var mu sync.Mutex
		applied, began := map[string]int{}, map[string]bool{}
		all, g := make(chan struct{}), eventually.NewGate(s.Context(), s.T)
		allBegan := sync.OnceFunc(func() { close(all) })
		first := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
			mu.Lock()
			began[m.Key] = true
			if len(began) == keys {
				allBegan()
			}
			mu.Unlock()
			if m.Key == "k0" {
				return errors.New("not today")
			}
			g.Pass()
			return errors.New("the process ends")
		}), subscribe.Config{MinRetryDelay: time.Hour, MaxRetryDelay: time.Hour})
		eventually.Receive(s, "a delivery of each key", all)
		s.publishInTurn(keys, each/2, each)
		if crashes {
			first.Crash()
		} else {
			first.cancel()
			g.Open()
			s.end(first)
		}
		s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
			mu.Lock()
			defer mu.Unlock()
			want := fmt.Sprintf("%s-%02d", m.Key, applied[m.Key])
			if got := string(m.Payload); got == want {
				applied[m.Key]++
			} else if got > want {
				s.Errorf("%s came before %s", got, want)
			}
			return nil
		}), subscribe.Config{})
		eventually.Equal(s, "events applied in order, by key", func() map[string]int {
			mu.Lock()
			defer mu.Unlock()
			return maps.Clone(applied)
		}, map[string]int{"k0": each, "k1": each, "k2": each, "k3": each})
		s.untilSettled(0)
	}
}

// testExtended has a handler that takes longer than two AckWaits, and an event that waits behind
// it.
func testExtended(s *subscribing) {
	if s.Extensions == nil {
		s.Skip("the broker does not deliver again on its own")
	}
	s.publish(body("k", "slow"), body("k", "behind"))
	var handled record
	g := eventually.NewGate(s.Context(), s.T)
	m := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
		if handled.add(string(m.Payload)) == 1 {
			g.Pass()
		}
		return nil
	}), subscribe.Config{})
	g.Await(1)
	// Both are extended three times per AckWait.
	eventually.True(s, "extended for two AckWaits", func() bool { return s.Extensions() >= 2*2*3 })
	g.Open()
	s.untilSettled(0)
	s.end(m)
	if got := handled.all(); !slices.Equal(got, []string{"slow", "behind"}) {
		s.Errorf("handled %q, want each once, in order", got)
	}
	s.expect(m, subscribe.Stats{Acknowledged: 2})
}

func testHangs(s *subscribing) {
	s.publish(message(secretKey))
	var calls atomic.Int64
	s.subscribe(applying(func(ctx context.Context, _ *outbox.Message) error {
		if calls.Add(1) > 1 {
			return nil
		}
		<-ctx.Done() // as a handler that waits for a connection
		return ctx.Err()
	}), subscribe.Config{HandleTimeout: 50 * time.Millisecond})
	s.untilSettled(0)
}

// testUnreadable leaves the malformed message with the broker: another release may read it.
func testUnreadable(s *subscribing) {
	for _, publish := range []func(context.Context) error{s.PublishForeign, s.PublishMalformed} {
		s.publishWith(publish)
		s.publish(message(secretKey))
	}
	m := s.subscribe(applying(func(context.Context, *outbox.Message) error { return nil }),
		subscribe.Config{MinRetryDelay: 10_000 * time.Hour, MaxRetryDelay: 10_000 * time.Hour})
	s.untilSettled(1)
	s.expectAndEnd(m, subscribe.Stats{Acknowledged: 2, Malformed: 1, Foreign: 1})
	for _, want := range []string{"no event of an outbox", "cannot be read"} {
		if !strings.Contains(m.log.String(), want) {
			s.Errorf("the log has no %q:\n%s", want, m.log)
		}
	}
}

// testAdopted has the consumer handle messages that no outbox has written. Each has an id of its
// own, which it keeps when it is delivered again.
func testAdopted(s *subscribing) {
	const n = 3
	for range n {
		s.publishWith(s.PublishForeign)
	}
	var mu sync.Mutex
	deliveries := map[outbox.ID]int{}
	m := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
		mu.Lock()
		defer mu.Unlock()
		if got := m.TypeName() + " " + string(m.Payload); got != "thing.reported@7 adopted" {
			s.Errorf("got %s", got)
		}
		deliveries[m.ID]++
		if deliveries[m.ID] == 1 {
			return errors.New("not yet")
		}
		return nil
	}), subscribe.Config{
		MinRetryDelay: 1, MaxRetryDelay: time.Millisecond,
		Adopt: func(m *outbox.Message) bool {
			if m.Type != "" || m.Topic != Topic {
				s.Errorf("got type %q and topic %q, want none and %s", m.Type, m.Topic, Topic)
			}
			m.Type, m.Version, m.Payload = "thing.reported", 7, []byte("adopted")
			return true
		},
	})
	s.untilSettled(0)
	s.expectAndEnd(m, subscribe.Stats{Acknowledged: n, Retried: n})
	if _, zero := deliveries[outbox.ID{}]; len(deliveries) != n || zero {
		s.Errorf("got deliveries %v, want %d messages, each twice", deliveries, n)
	}
}

// testUnknownVersion has members of two releases. The older one may get the event any number of
// times, and is never the one that applies it. Unless it keeps what it is assigned, it runs on.
func testUnknownVersion(s *subscribing) {
	var returned, applied atomic.Int64
	older := s.subscribe(handlerFunc(
		func(context.Context, *outbox.Message) (inbox.Outcome, error) {
			returned.Add(1)
			return inbox.OutcomeFailed, inbox.ErrUnknownVersion
		}), subscribe.Config{})
	s.publish(message(secretKey))
	eventually.True(s, "handed back", func() bool { return returned.Load() > 0 })
	s.subscribe(applying(func(context.Context, *outbox.Message) error {
		applied.Add(1)
		return nil
	}), subscribe.Config{})
	if !s.Partitioned {
		s.untilSettled(0)
	}
	s.end(older)
	s.untilSettled(0)
	s.expect(older, subscribe.Stats{UnknownVersion: returned.Load()})
	if applied.Load() != 1 {
		s.Errorf("applied %d times, want once", applied.Load())
	}
}

// testOtherVersion publishes one fact in several versions, of which the consumer knows one. That
// one may come after another that waits. Later events of the key wait for all of them.
func testOtherVersion(s *subscribing) {
	var fact [3]*outbox.Message
	successors := map[outbox.ID]bool{}
	for i, order := range [][]int32{{2, 1}, {1, 2}, {3, 2, 1}} {
		key := fmt.Sprint("k", i)
		fact[i] = message(key)
		for _, version := range order {
			m := *fact[i]
			m.Version = version
			s.publish(&m)
		}
		successor := message(key)
		successors[successor.ID] = true
		s.publish(successor)
	}
	var mu sync.Mutex
	applied := map[string]int{}
	s.subscribe(handlerFunc(func(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case successors[m.ID] && applied[m.Key] != 1:
			s.Errorf("%s: the successor came before the event", m.Key)
		case !successors[m.ID] && m.Version != 1 && applied[m.Key] == 0:
			return inbox.OutcomeFailed, inbox.ErrUnknownVersion
		case !successors[m.ID] && m.Version != 1:
			return inbox.OutcomeDuplicate, nil
		}
		applied[m.Key]++
		return inbox.OutcomeApplied, nil
	}), subscribe.Config{})
	s.untilSettled(0)
	mu.Lock()
	defer mu.Unlock()
	if want := map[string]int{"k0": 2, "k1": 2, "k2": 2}; !maps.Equal(applied, want) {
		s.Errorf("applied %v, want event and successor once each", applied)
	}
}

// testBrokerOutage takes the broker away while an event is being handled, so that its
// acknowledgement is lost.
func testBrokerOutage(s *subscribing) {
	if s.Stop == nil {
		s.Skip("the harness cannot stop the broker")
	}
	before, after := message("k"), message("k")
	s.publish(before)
	g := eventually.NewGate(s.Context(), s.T)
	var handled record
	m := s.subscribe(applying(func(_ context.Context, m *outbox.Message) error {
		if handled.add(m.ID.String()) == 1 {
			g.Pass()
		}
		return nil
	}), subscribe.Config{})
	g.Await(1)
	s.Stop()
	g.Open()
	s.Restart()
	eventually.Succeeds(s, func() error { return s.Publisher.Publish(s.Context(), after) })
	s.published++
	// A redelivery of the first event would satisfy untilSettled's count.
	eventually.True(s, "the event after the restart is handled",
		func() bool { return slices.Contains(handled.all(), after.ID.String()) })
	s.untilSettled(0)
	s.end(m)
	// Deliveries may repeat, but not after a later event of the key was handled for the first time
	// without the earlier one having been.
	if got := handled.all(); got[0] != before.ID.String() ||
		!slices.Contains(got, after.ID.String()) {
		s.Errorf("handled %v, want %s and then %s", got, before.ID, after.ID)
	}
}

// testGracefulEnd would take an hour if anything were left to the broker.
func testGracefulEnd(s *subscribing) {
	const n = 13
	s.publish(message("k"), message("k"), message("k"))
	for i := range n - 3 {
		s.publish(message(fmt.Sprint(i)))
	}
	g := eventually.NewGate(s.Context(), s.T)
	first := s.subscribe(applying(func(ctx context.Context, _ *outbox.Message) error {
		g.Pass()
		return ctx.Err()
	}), subscribe.Config{Concurrency: 1})
	g.Await(1)
	first.cancel()
	var rest atomic.Int64
	second := s.subscribe(applying(func(context.Context, *outbox.Message) error {
		rest.Add(1)
		return nil
	}), subscribe.Config{Concurrency: 1})
	select {
	case <-first.done:
		s.Error("Run returned while an event was being handled")
	default:
	}
	g.Open()
	s.end(first)
	s.untilSettled(0)
	s.end(second)
	if calls := g.Arrived(); calls != 1 {
		s.Errorf("the first member handled %d deliveries, want 1", calls)
	}
	s.expect(first, subscribe.Stats{Acknowledged: 1})
	s.expect(second, subscribe.Stats{Acknowledged: n - 1})
	if rest.Load() != n-1 {
		s.Errorf("the second member handled %d deliveries, want the other %d", rest.Load(), n-1)
	}
}

func testCancelledEnd(s *subscribing) {
	s.publish(message(secretKey))
	started := make(chan struct{}, 1)
	m := s.subscribe(applying(func(ctx context.Context, _ *outbox.Message) error {
		waits.Signal(started)
		<-ctx.Done()
		return ctx.Err()
	}), subscribe.Config{DrainTimeout: 10 * time.Millisecond})
	eventually.Receive(s, "a handler to start", started)
	s.end(m)
}

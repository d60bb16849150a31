package subscribe_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// script is a source, handler and log that records all calls. A message named "a1" is event 1 of
// key a, and "a1'" is another version of it.
type script struct {
	pending    []string
	deliveries map[string]int
	ackWait    time.Duration
	handle     func(ctx context.Context, name string) error

	mu    sync.Mutex
	calls []string
}

func (s *script) note(call string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, call)
	return nil
}

func (s *script) Write(p []byte) (int, error) { return len(p), s.note("log " + string(p)) }
func (s *script) AckWait() time.Duration      { return s.ackWait }

func (s *script) Fetch(ctx context.Context, n int, deliver func(*subscribe.Delivery)) error {
	if n = min(n, len(s.pending)); n == 0 {
		<-ctx.Done()
	}
	for _, name := range s.pending[:n] {
		deliver(&subscribe.Delivery{Receipt: scripted{s, name}, Message: &outbox.Message{
			ID: uuid.NewSHA1(uuid.Nil, []byte(name[:2])), Key: name[:1], Payload: []byte(name),
		}, Attempt: s.deliveries[name]})
	}
	s.pending = s.pending[n:]
	return nil
}

func (s *script) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	name := string(m.Payload)
	clear(m.Payload) // a retry must get its own copy
	return inbox.OutcomeApplied, errors.Join(s.note("handle "+name), s.handle(ctx, name))
}

// of returns the arguments of the calls of one kind.
func (s *script) of(kind string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for _, call := range s.calls {
		if name, ok := strings.CutPrefix(call, kind+" "); ok {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

func (s *script) expect(t *testing.T, kind, want string) {
	t.Helper()
	if got := s.of(kind); got != want {
		t.Errorf("%s: got %q, want %q", kind, got, want)
	}
}

// run calls RunHolding for up to an hour of fake time, and returns how long it ran.
func (s *script) run(t *testing.T, limits subscribe.Holding) (took time.Duration) {
	return s.runWith(t, s, limits)
}

func (s *script) runWith(
	t *testing.T, handler inbox.Handler, limits subscribe.Holding,
) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		subscriber, err := subscribe.New(nil, handler,
			subscribe.Config{Logger: slog.New(slog.NewTextHandler(s, nil))})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		started := time.Now()
		defer time.AfterFunc(59*time.Minute, func() { _ = s.note("release (shutdown)") }).Stop()
		if err := subscriber.RunHolding(ctx, s, limits); err != nil {
			t.Error(err)
		}
		took = time.Since(started).Truncate(time.Second)
	})
	s.expect(t, "nack", "")
	return took
}

type scripted struct {
	*script
	name string
}

func (r scripted) Ack(context.Context) error                 { return r.note("ack " + r.name) }
func (r scripted) Nack(context.Context, time.Duration) error { return r.note("nack " + r.name) }
func (r scripted) Release(context.Context) error             { return r.note("release " + r.name) }
func (r scripted) Reject(context.Context, string) error      { return r.note("reject " + r.name) }
func (r scripted) Extend(context.Context) error              { return r.note("extend " + r.name) }

const day = 24 * time.Hour

var errNoStock = errors.New("no stock")

func failingOn(failures map[string]error, pending ...string) *script {
	return &script{
		pending: pending,
		handle:  func(_ context.Context, name string) error { return failures[name] },
	}
}

func TestHoldingRetriesFromMemoryInOrder(t *testing.T) {
	s, calls := &script{pending: []string{"a1", "a2", "a3"}}, 0
	s.handle = func(context.Context, string) error {
		if calls++; calls < 3 {
			return errNoStock
		}
		return nil
	}
	s.run(t, subscribe.Holding{MaxMessages: 2, MaxAge: day})
	s.expect(t, "handle", "a1 a1 a1 a2 a3")
	s.expect(t, "ack", "a1 a2 a3")
}

// resolvingAll is an inbox in which an operator has resolved every message.
type resolvingAll struct{}

func (resolvingAll) FindResolved(_ context.Context, events []outbox.ID) ([]outbox.ID, error) {
	return events, nil
}

func TestHoldingRetriesABlockedMessageOnceItIsResolved(t *testing.T) {
	s := &script{pending: []string{"a1", "a2"}}
	var blockedAt time.Time
	var waited time.Duration
	s.handle = func(context.Context, string) error {
		if !blockedAt.IsZero() {
			waited = time.Since(blockedAt)
			return nil
		}
		blockedAt = time.Now()
		return relayed.Mark(inbox.ErrBlocked, &relayed.Blocked{Inbox: resolvingAll{}})
	}
	s.run(t, subscribe.Holding{MaxMessages: 2, MaxAge: day})
	s.expect(t, "handle", "a1 a1 a2")
	if waited > time.Minute { // of simulated time
		t.Errorf("the key waited for %v, want seconds", waited)
	}
}

func TestHoldingExtendsAndReportsAFullWindow(t *testing.T) {
	s := failingOn(map[string]error{"a1": errNoStock}, "a1", "a2", "b1")
	s.ackWait = 75 * time.Minute
	s.run(t, subscribe.Holding{MaxMessages: 2, MaxAge: day})
	s.expect(t, "ack", "")
	s.expect(t, "release", "(shutdown) a2 a1")
	extended := slices.Sorted(strings.FieldsSeq(s.of("extend")))
	if !slices.Equal(extended, []string{"a1", "a1", "a2", "a2"}) {
		t.Errorf("extended %v, want a1 and a2 twice", extended)
	}
	if !strings.Contains(s.of("log"), "fill the subscriber's window") {
		t.Error("the full window was not logged")
	}
}

func TestHoldingFinishesSlowHandlersBeforeAHandover(t *testing.T) {
	s := &script{pending: []string{"a1", "a2", "a3"}}
	s.handle = func(ctx context.Context, _ string) error {
		time.Sleep(4 * time.Minute)
		return ctx.Err()
	}
	if s.run(t, subscribe.Holding{MaxMessages: 9, MaxAge: time.Minute}) != 4*time.Minute {
		t.Error("RunHolding continued after MaxAge")
	}
	s.expect(t, "ack", "a1")
	s.expect(t, "release", "a3 a2")
}

func TestHoldingReleasesKeysSeparately(t *testing.T) {
	for maxAge, want := range map[time.Duration]string{
		day: "b2 b1 (shutdown) a2 a1", time.Minute: "b2 b1 a2 a1 (shutdown)",
	} {
		s := failingOn(map[string]error{"a1": errNoStock, "b1": inbox.ErrUnknownVersion},
			"a1", "b1", "a2", "b2", "c1")
		s.run(t, subscribe.Holding{MaxMessages: 9, MaxAge: maxAge, ByKey: true})
		s.expect(t, "ack", "c1")
		s.expect(t, "release", want)
	}
}

func TestHoldingBacksOffBetweenOffersOfUnknownVersions(t *testing.T) {
	for deliveries, want := range map[int]time.Duration{
		1: time.Second, 4: 8 * time.Second, 1000: 5 * time.Minute,
	} {
		unknown := inbox.ErrUnknownVersion
		s := failingOn(map[string]error{"a1": unknown, "b1": unknown}, "a1", "a2", "b1")
		s.deliveries = map[string]int{"a1": deliveries}
		if got := s.run(t, subscribe.Holding{MaxMessages: 9, MaxAge: day}); got != want {
			t.Errorf("delivery %d: offered after %v, want %v", deliveries, got, want)
		}
		s.expect(t, "release", "b1 a2 a1")
	}
}

func TestHoldingKeepsAnEventWithAKnownVersion(t *testing.T) {
	s := &script{pending: []string{"a1'", "a1", "a2"}}
	s.handle = func(_ context.Context, name string) error {
		if name == "a1'" && s.of("ack") == "" {
			return inbox.ErrUnknownVersion
		}
		time.Sleep(time.Minute)
		return nil
	}
	s.run(t, subscribe.Holding{MaxMessages: 9, MaxAge: day})
	s.expect(t, "ack", "a1 a1' a2")
	s.expect(t, "release", "(shutdown)")
}

package outboxlocal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

// handler is a consumer that applies an event if it returns nil.
type handler func(ctx context.Context, m *outbox.Message) error

func (h handler) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if err := h(ctx, m); err != nil {
		return inbox.OutcomeFailed, err
	}
	return inbox.OutcomeApplied, nil
}

func TestConformance(t *testing.T) {
	conformance.TestPublisher(t, func(*testing.T) conformance.PublisherHarness {
		record, seen := &outboxtest.RecordingPublisher{}, 0
		return conformance.PublisherHarness{
			Publisher: newPublisher(record.Publish),
			Receive: func(ctx context.Context, n int) ([]outbox.Message, error) {
				all, err := record.Wait(ctx, seen+n)
				if err != nil {
					return nil, err
				}
				seen += n
				return all[seen-n : seen], nil
			},
		}
	})
}

func newPublisher(handlers ...handler) *outboxlocal.Publisher {
	list := make([]inbox.Handler, len(handlers))
	for i, h := range handlers {
		list[i] = h
	}
	return outboxlocal.NewPublisher(outboxlocal.PublisherConfig{
		Logger: slog.New(slog.DiscardHandler),
	}, list...)
}

// relay runs a relay in simulated time until it has published or given up on all events.
func relay(t *testing.T, store *memstore.Store, p outbox.Publisher) outbox.Stats {
	t.Helper()
	return relayFor(t, 0, store, p)
}

// relayFor is like relay for events that take about the given time.
func relayFor(
	t *testing.T, d time.Duration, store *memstore.Store, p outbox.Publisher,
) outbox.Stats {
	t.Helper()
	r, err := outbox.NewRelay(store, p, outbox.Config{
		MaxAttempts: 4, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	stop := servicetest.Go(t, r.Run)
	time.Sleep(d)
	eventually.Equal(t, "pending events", func() int { return len(store.Pending()) }, 0)
	stop()
	return r.Stats()
}

// enqueue returns a store in which events wait: the first n of one entity.
func enqueue(t *testing.T, n int) *memstore.Store {
	t.Helper()
	var events []outbox.Event
	for i := range n {
		events = append(events, outboxtest.Event{Entity: "a", N: int64(i)})
	}
	return storeWith(t, events)
}

// storeWith returns a store in which the events wait.
func storeWith(t *testing.T, events []outbox.Event) *memstore.Store {
	t.Helper()
	store := memstore.New(4)
	tx := store.Begin()
	if _, err := tx.Enqueue(t.Context(), events); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return store
}

func TestAFailureBringsTheEventAgainToAllAndHoldsItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second []string
		failures := 2
		stats := relay(t, enqueue(t, 3), newPublisher(
			func(_ context.Context, m *outbox.Message) error {
				if first = append(first, string(m.Payload)); failures > 0 {
					failures--
					return context.DeadlineExceeded // of a client that the handler uses
				}
				return nil
			},
			func(_ context.Context, m *outbox.Message) error {
				second = append(second, string(m.Payload))
				return nil
			},
		))
		var want []string
		for _, n := range []int{0, 0, 0, 1, 2} {
			want = append(want, fmt.Sprintf(`{"entity":"a","n":%d}`, n))
		}
		if !slices.Equal(first, want) || !slices.Equal(second, want) {
			t.Errorf("the handlers got\n%q and\n%q, want\n%q", first, second, want)
		}
		if stats.Published != 3 || stats.Retried != 2 {
			t.Errorf("got %+v, want 3 published and 2 retried", stats)
		}
	})
}

// TestAnEventThatBlocksHoldsItsKey has a consumer that gives up on an event, and an operator who
// repairs the cause long after the relay would have made a dead letter of it.
func TestAnEventThatBlocksHoldsItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var applied []string
		repaired := time.Now().Add(24 * time.Hour)
		stats := relayFor(t, 25*time.Hour, enqueue(t, 2), newPublisher(
			func(_ context.Context, m *outbox.Message) error {
				if time.Now().Before(repaired) {
					return &inbox.HandlerError{Err: inbox.ErrBlocked, Called: true}
				}
				applied = append(applied, string(m.Payload))
				return nil
			},
		))
		want := []string{`{"entity":"a","n":0}`, `{"entity":"a","n":1}`}
		if !slices.Equal(applied, want) || stats.Dead != 0 {
			t.Errorf("applied %q, and %d dead letters; want %q", applied, stats.Dead, want)
		}
	})
}

// TestAHandlerThatHangsIsGivenUpOn has no other event by which the relay could tell that it is this
// one's fault.
func TestAHandlerThatHangsIsGivenUpOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		applied, hangs := 0, true
		p := newPublisher(
			func(ctx context.Context, _ *outbox.Message) error {
				if hangs {
					<-ctx.Done()
				}
				return ctx.Err()
			},
			func(ctx context.Context, _ *outbox.Message) error {
				if ctx.Err() == nil {
					applied++
				}
				return ctx.Err()
			},
		)
		store := enqueue(t, 1)
		if stats := relay(t, store, p); stats.Dead != 1 || applied != 4 {
			t.Fatalf("got %+v, and the other handler had time %d times; want a dead letter after "+
				"4 attempts", stats, applied)
		}
		hangs = false
		replay(t, store)
		if stats := relay(t, store, p); stats.Published != 1 {
			t.Errorf("after a replay: got %+v, want the event published", stats)
		}
	})
}

func replay(t *testing.T, store *memstore.Store) {
	t.Helper()
	r, err := store.ListDeadLetters(t.Context(), storage.ListDeadLettersParams{Limit: 10})
	if err != nil || len(r.DeadLetters) != 1 {
		t.Fatalf("got %d dead letters and error %v, want one", len(r.DeadLetters), err)
	}
	if _, err := store.ReplayDeadLetters(t.Context(), storage.ReplayDeadLettersParams{
		IDs: []storage.ID{r.DeadLetters[0].ID},
	}); err != nil {
		t.Fatal(err)
	}
}

func TestTheEndOfTheRelayIsNotTheEventsFault(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	err := newPublisher(func(ctx context.Context, _ *outbox.Message) error {
		cancel()
		return ctx.Err()
	}).Publish(ctx, &outbox.Message{})
	if !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}

func TestAnEventThatStaysBlockedWithoutACallIsNoOutage(t *testing.T) {
	t.Parallel()
	err := newPublisher(func(context.Context, *outbox.Message) error {
		return &inbox.HandlerError{Err: inbox.ErrBlocked}
	}).Publish(t.Context(), &outbox.Message{})
	if err == nil || errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v, want an error that holds only the event's key", err)
	}
}

func TestWaitingForAnotherDeliveryIsNoOutage(t *testing.T) {
	t.Parallel()
	failing := func(err error) handler {
		return func(context.Context, *outbox.Message) error { return &inbox.HandlerError{Err: err} }
	}
	for _, cause := range []error{
		inbox.ErrInFlight, inbox.ErrHeld, delivery.ErrDelayed, delivery.ErrCrowded,
	} {
		p := newPublisher(failing(cause))
		if err := p.Publish(t.Context(), &outbox.Message{}); !errors.Is(err, outbox.ErrHeld) {
			t.Errorf("got %v, want an error that holds only the event's key", err)
		}
		p = newPublisher(failing(cause), failing(inbox.ErrConnectionLost))
		err := p.Publish(t.Context(), &outbox.Message{})
		if !errors.Is(err, outbox.ErrUnreachable) {
			t.Errorf("got %v, want the other consumer's outage", err)
		}
	}
}

func TestOnlyTheEventsFaultCostsAnAttempt(t *testing.T) {
	t.Parallel()
	lost := errors.New("connection lost")
	for _, test := range []struct {
		err     error
		attempt bool
	}{
		{&inbox.HandlerError{Err: lost}, false},
		{&inbox.HandlerError{Err: lost, Called: true}, true},
		{&inbox.HandlerError{Err: inbox.ErrUnknownVersion}, true},
		{lost, true},
	} {
		err := newPublisher(func(context.Context, *outbox.Message) error {
			return test.err
		}).Publish(t.Context(), &outbox.Message{})
		if err == nil || errors.Is(err, outbox.ErrUnreachable) == test.attempt {
			t.Errorf("%v: got %v, want that it costs an attempt: %v", test.err, err, test.attempt)
		}
	}
}

func TestAPanicIsLoggedWithItsStack(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	p := outboxlocal.NewPublisher(
		outboxlocal.PublisherConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))},
		handler(func(context.Context, *outbox.Message) error {
			return &inbox.PanicError{Value: "secret", Stack: "orders.go:12"}
		}))
	err := p.Publish(t.Context(), &outbox.Message{Type: "order.placed", Version: 1})
	if err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("got error %v, want one without the panic's value", err)
	}
	if text := log.String(); !strings.Contains(text, "orders.go:12") ||
		!strings.Contains(text, "order.placed@1") || strings.Contains(text, "secret") {
		t.Errorf("the log says %s", text)
	}
}

type parking struct{}

func (parking) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeParked, nil
}

func TestParkedEventIsLogged(t *testing.T) {
	var log bytes.Buffer
	config := outboxlocal.PublisherConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	err := outboxlocal.NewPublisher(config, parking{}).Publish(t.Context(), &outbox.Message{})
	if err != nil || !strings.Contains(log.String(), delivery.ParkedText) {
		t.Errorf("got %v and the log %q, want a line on the parked message", err, &log)
	}
}

// An inbox counts a redelivery's attempt in advance, so that a crash counts towards max_attempts.
func TestRepeatedDeliveriesAreMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var marks []bool
		relay(t, enqueue(t, 2), newPublisher(func(ctx context.Context, _ *outbox.Message) error {
			marks = append(marks, delivery.From(ctx).Redelivered)
			if len(marks) == 1 {
				return errors.New("broken")
			}
			return nil
		}))
		if want := []bool{false, true, false}; !slices.Equal(marks, want) {
			t.Errorf("the deliveries are marked %v, want %v", marks, want)
		}
	})
}

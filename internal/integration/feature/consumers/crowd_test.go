//go:build servers

package consumers_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestHangingHandlersLeaveAConnectionToOtherKeys(t *testing.T) {
	t.Parallel()
	const slots = 4
	pool, db := openPostgreSQL(t, func(c *pgxpool.Config) { c.MaxConns = slots + 1 })
	s := &suite[pgx.Tx]{T: t, store: events.NewStore(pool), db: db}
	started, repaired := make(chan struct{}, 2*slots), make(chan struct{})
	config := inbox.Config{MaxAttempts: 1, CancelSlowAfter: 10 * time.Second}
	i := consumer(s.store, config, func(ctx context.Context, _ pgx.Tx, m *outbox.Message) error {
		if m.Key != "healthy" {
			started <- struct{}{}
			select {
			case <-repaired:
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	})

	var running sync.WaitGroup
	cancelled := make(chan *outbox.Message, slots)
	for n := range slots - 1 { // one is kept for the fixture's other owners
		m := ofKey(fmt.Sprint(n), n)[0]
		running.Go(func() {
			if _, err := i.Handle(t.Context(), m); err != nil {
				cancelled <- m
			}
		})
		eventually.Receive(t, "a hanging handler", started)
	}
	expect(t, i, ofKey("healthy", 9)[0], inbox.OutcomeApplied)
	newest := eventually.Receive(t, "the cancelled message", cancelled)
	equal(t, "cancelled key", newest.Key, fmt.Sprint(slots-2))
	expect(t, i, newest, inbox.ErrInFlight)
	equal(t, "dead messages", len(s.dead(inboxstore.Filter{})), 0)

	// The message moves to the database, so that its successors do not fill the subscriber.
	var number int
	retrier := inbox.NewRetrier(i, inbox.RetryConfig{Attempt: func(
		ctx context.Context, m *outbox.Message, n int,
	) (inbox.Outcome, time.Duration, error) {
		number = n
		outcome, err := i.Handle(ctx, m)
		return outcome, 0, err
	}})
	_, refusal := i.Handle(t.Context(), newest)
	stored, err := retrier.Store(t.Context(), newest, refusal, 0)
	must(t, err)
	equal(t, "stored messages", stored, 1)
	waiting := inboxstore.Filter{State: inboxstore.StateWaiting}
	for range 3 {
		must(t, retrier.RunOnce(t.Context()))
	}
	equal(t, "the attempt's number, on which the backoff depends", number, 2)
	equal(t, "attempts", s.dead(waiting)[0].Attempts, 0)

	close(repaired)
	running.Wait()
	equal(t, "further cancelled messages", len(cancelled), 0)
	must(t, retrier.RunOnce(t.Context()))
	equal(t, "waiting messages", len(s.dead(waiting)), 0)
	expect(t, i, newest, inbox.OutcomeDuplicate)
}

// slowStore matches the error with which a service puts off the messages of a slow store.
type slowStore struct{}

func (slowStore) Error() string          { return "other stores are available" }
func (e slowStore) Is(target error) bool { return target.Error() == e.Error() }

func TestOnlyFailuresLengthenTheBackoff(t *testing.T) {
	t.Parallel()
	s, _ := racingSuite(t)
	i, m := consumer(s.store, inbox.Config{}, s.refuse), ofKey("key", 1)[0]
	var number int
	var next *inbox.HandlerError
	retrier := inbox.NewRetrier(i, inbox.RetryConfig{Attempt: func(
		_ context.Context, _ *outbox.Message, n int,
	) (inbox.Outcome, time.Duration, error) {
		number = n
		return inbox.OutcomeFailed, 0, next
	}})
	_, refusal := i.Handle(t.Context(), m)
	_, err := retrier.Store(t.Context(), m, refusal, 0)
	must(t, err)
	for _, c := range []struct {
		err    inbox.HandlerError
		number int
	}{
		{inbox.HandlerError{Err: slowStore{}}, 2},
		{inbox.HandlerError{Err: context.DeadlineExceeded}, 2},
		{inbox.HandlerError{Err: context.DeadlineExceeded, Called: true}, 4},
	} {
		next = &c.err
		for range 3 {
			must(t, retrier.RunOnce(t.Context()))
		}
		equal(t, fmt.Sprint("the attempt's number after ", next), number, c.number)
	}
}

func (s *suite[Tx]) testDeafHandlerIsAbandoned() {
	started, gate, late := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	open := sync.OnceFunc(func() { close(gate) })
	defer open()
	deaf := consumer(s.store, inbox.Config{CancelSlowAfter: time.Hour},
		func(ctx context.Context, tx Tx, m *outbox.Message) error {
			err := s.book(ctx, tx, m)
			close(started)
			<-gate
			late <- s.book(context.WithoutCancel(ctx), tx, message(9))
			return err
		})
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	m, result := message(1), make(chan error, 1)
	go func() {
		_, err := deaf.Handle(ctx, m)
		result <- err
	}()
	eventually.Receive(s, "the handler", started)
	cancel()
	equal(s.T, "the delivery failed", eventually.Receive(s, "the result", result) != nil, true)
	s.runUntilApplied(consumer(s.store, inbox.Config{}, s.book), m)
	open()
	equal(s.T, "a late write failed", eventually.Receive(s, "the write", late) != nil, true)
	equal(s.T, "effects", s.effects(), "[1]")
}

func TestCancelledHandlerCannotWriteThroughItsConnectionLater(t *testing.T) {
	t.Parallel()
	s, _ := racingSuite(t)
	ctx, cancel := context.WithCancel(t.Context())
	var conn *pgx.Conn
	handle := func(_ context.Context, tx pgx.Tx, _ *outbox.Message) error {
		conn = tx.Conn()
		cancel()
		return nil
	}
	_, err := consumer(s.store, inbox.Config{}, handle).Handle(ctx, message(1))
	equal(t, "the delivery failed", err != nil, true)
	_, err = conn.Exec(t.Context(), "INSERT INTO effect (n) VALUES (1)")
	equal(t, "the late write failed", err != nil, true)
}

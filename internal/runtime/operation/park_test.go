package operation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// parkingStore has one key, whose messages wait.
type parkingStore struct {
	eventstore.Operator
	consumerstore.Store
	list func(context.Context) error
	park func(ctx context.Context, numbers []int64) error

	holdsErr error // the result of deleting the empty holds

	mu      sync.Mutex
	renewed time.Time // when the key was last reserved, or zero once it has been released
}

type consumers binding.Set

func (c consumers) DeclaredHandlers() binding.Set { return binding.Set(c) }

func (s *parkingStore) parts() *parts.Store {
	s.Store = new(meminbox.Store)
	p := &parts.Store{Instance: eventstore.NewInstance(), Operator: s, Inbox: s}
	books := inbox.New("books", storetest.Typed[any](p), map[string]inbox.Route[any]{})
	p.Catalogue = consumers{Consumers: []binding.Consumer{{Inbox: books}}}
	return p
}

func (s *parkingStore) LockHold(
	context.Context, any, consumerstore.Hold,
) (consumerstore.Hold, error) {
	return consumerstore.Hold{}, s.holdsErr
}

// CountFailure reserves the key.
func (s *parkingStore) CountFailure(
	context.Context, any, consumerstore.CountFailureParams,
) (r consumerstore.CountFailureResult, _ error) {
	s.setRenewed(time.Now())
	return r, nil
}

// SetAttempts releases the key.
func (s *parkingStore) SetAttempts(
	context.Context, any, consumerstore.SetAttemptsParams,
) (r consumerstore.SetAttemptsResult, _ error) {
	s.setRenewed(time.Time{})
	return r, nil
}

func (s *parkingStore) setRenewed(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.renewed = at
}

// isReserved allows for the minute after which a reservation expires.
func (s *parkingStore) isReserved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.renewed) < time.Minute
}

func (s *parkingStore) RecordAction(
	context.Context, eventstore.RecordActionParams,
) (r eventstore.RecordActionResult, _ error) {
	return r, nil
}

func (s *parkingStore) ListDeadMessages(
	ctx context.Context, _ inboxstore.ListDeadMessagesParams,
) (r inboxstore.ListDeadMessagesResult, err error) {
	if s.list != nil {
		err = s.list(ctx)
	}
	r.Messages = []inboxstore.DeadMessage{{Number: 1, Blocking: true}}
	return r, err
}

func (s *parkingStore) ParkWaitingMessages(
	ctx context.Context, p consumerstore.WaitingMessagesParams,
) (r consumerstore.WaitingMessagesResult, _ error) {
	if err := s.park(ctx, p.Numbers); err != nil {
		return r, err
	}
	return consumerstore.WaitingMessagesResult{Changed: len(p.Numbers)}, nil
}

// parkKey parks a key with n messages, and checks the result and whether the key is still reserved.
func (s *parkingStore) parkKey(ctx context.Context, t *testing.T, n int, want string) {
	t.Helper()
	rows := make([]Row, n)
	for n := range rows {
		rows[n].Seq, rows[n].key.key = int64(n+1), "k"
	}
	store := s.parts()
	next, keys := Changes["inbox park"].Step(store,
		func(context.Context) ([]Row, error) { return rows, nil })
	entry := Entry{Store: store}
	err := entry.Run(ctx, next, keys, 0, func() {})
	if got := fmt.Sprintf("%d, %v, reserved: %t", entry.Events, err, s.isReserved()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSlowBatchKeepsItsReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(parkingStore)
		s.park = func(context.Context, []int64) error {
			time.Sleep(5 * time.Minute)
			if !s.isReserved() {
				return errors.New("the reservation has expired")
			}
			return nil
		}
		s.parkKey(t.Context(), t, 3, "3, <nil>, reserved: false")
	})
}

func TestInterruptionBeforeTheFirstWriteParksNothing(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s := &parkingStore{park: func(context.Context, []int64) error { return nil }}
	s.list = func(ctx context.Context) error {
		interrupt()
		return ctx.Err()
	}
	s.parkKey(ctx, t, 3, "0, context canceled, reserved: false")
}

func TestHangingBatchEndsAfterAnInterruptionOrAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &parkingStore{park: func(ctx context.Context, _ []int64) error {
			<-ctx.Done()
			return ctx.Err()
		}}
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)
		s.parkKey(ctx, t, 3, "0, context canceled, reserved: true")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s.parkKey(ctx, t, 3, "0, context deadline exceeded, reserved: true")
	})
}

func TestKeyThatExceedsTheServersLimitIsParkedFromLastToFirst(t *testing.T) {
	var firsts []int64
	s := &parkingStore{park: func(_ context.Context, numbers []int64) error {
		if len(numbers) > BatchSize {
			return errors.New("the transaction is too large")
		}
		firsts = append(firsts, numbers[len(numbers)-1])
		return nil
	}}
	s.parkKey(t.Context(), t, 12_000, "12000, <nil>, reserved: false")
	if got, want := fmt.Sprint(firsts), "[7001 2001 1]"; got != want {
		t.Errorf("got parts from %s, want %s", got, want)
	}
}

func TestParkSucceedsIfOnlyDeletingItsHoldTimesOut(t *testing.T) {
	s := &parkingStore{park: func(context.Context, []int64) error { return nil }}
	s.holdsErr = fmt.Errorf("read waiting messages: %w", context.DeadlineExceeded)
	s.parkKey(t.Context(), t, 3, "3, <nil>, reserved: false")
	s.holdsErr = errors.New("the table is missing")
	s.parkKey(t.Context(), t, 3, "3, the table is missing, reserved: true")
}

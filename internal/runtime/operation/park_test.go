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
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

type inboxOperator = consumerstore.Operator

// parkingStore calls its functions in place of statements, and records one key's reservation.
type parkingStore struct {
	eventstore.Operator
	inboxOperator
	inbox *reservation
	list  func(context.Context) error
	park  func(ctx context.Context, numbers []int64) error

	holdsErr error // the result of deleting the empty holds
}

type reservation struct {
	*inbox.Inbox[any]
	mu      sync.Mutex
	renewed time.Time // zero once the key has been released

	holdsErr error
}

func (r *reservation) Commands() *inbox.Commands {
	return reserving{r.Inbox.Commands(), r}
}

type reserving struct {
	*inbox.Commands
	r *reservation
}

func (c reserving) DeleteEmptyHolds(context.Context, []inboxstore.DeadMessage) error {
	return c.r.holdsErr
}

func (c reserving) ReserveKeys(_ context.Context, _ []inboxstore.DeadMessage, reserved bool) error {
	r := c.r
	r.mu.Lock()
	defer r.mu.Unlock()
	r.renewed = time.Time{}
	if reserved {
		r.renewed = time.Now()
	}
	return nil
}

func (r *reservation) holds() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.renewed) < time.Minute
}

func (s *parkingStore) DeclaredHandlers() binding.Set {
	return binding.Set{Consumers: []binding.Consumer{{Inbox: s.inbox}}}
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
	s.inbox = &reservation{holdsErr: s.holdsErr}
	next, keys := Changes["inbox park"].Step(parts.Of(s),
		func(context.Context) ([]Row, error) { return rows, nil })
	entry := Entry{Store: parts.Of(s)}
	err := entry.Run(ctx, next, keys, 0, func() {})
	if got := fmt.Sprintf("%d, %v, reserved: %t", entry.Events, err, s.inbox.holds()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSlowBatchKeepsItsReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(parkingStore)
		s.park = func(context.Context, []int64) error {
			time.Sleep(5 * time.Minute)
			if !s.inbox.holds() {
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

package subscribe_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// limitedQueue has one message, and counts its deliveries.
type limitedQueue struct {
	script
	limit atomic.Int64
}

func (q *limitedQueue) DeliveryLimit(context.Context) (int, error) {
	return int(q.limit.Load()), nil
}

func TestHoldingStopsAtHalfTheDeliveryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &limitedQueue{deliveries: map[string]int{}}
		q.handle = func(context.Context, string) error { return inbox.ErrUnknownVersion }
		q.limit.Store(12)
		s, err := subscribe.New(nil, q, subscribe.Config{Logger: slog.New(slog.DiscardHandler)})
		var minutes []int
		for err == nil && len(minutes) < 12 {
			q.pending = []string{"a1"}
			q.deliveries["a1"]++
			began := time.Now()
			err = s.RunHolding(t.Context(), q,
				subscribe.Holding{MaxMessages: 10, MaxAge: time.Minute})
			minutes = append(minutes, int(time.Since(began).Minutes()))
		}
		if want := []int{0, 0, 1, 1, 1, 1}; !slices.Equal(minutes, want) ||
			!errors.Is(err, subscribe.ErrDeliveryLimit) {
			t.Fatalf("held for %v minutes with %v, want %v", minutes, err, want)
		}
		time.AfterFunc(time.Hour, func() { q.limit.Store(0) })
		if s.AwaitHigherLimit(t.Context(), q); q.limit.Load() != 0 {
			t.Error("the subscriber resumed under the same limit")
		}
	})
}

func TestHoldingMemberWithoutItsDatabaseHandsOverTwice(t *testing.T) {
	for _, c := range []struct {
		deliveries        int
		called, handsOver bool
	}{{1, false, true}, {2, false, true}, {3, false, false}, {1, true, false}} {
		s := &script{pending: []string{"a1", "b1"}, deliveries: map[string]int{"a1": c.deliveries}}
		s.handle = func(context.Context, string) error {
			return &inbox.HandlerError{Err: errors.New("down"), Called: c.called}
		}
		limits := subscribe.Holding{MaxMessages: 10, MaxAge: 10 * time.Minute}
		if took := s.run(t, limits); (took < limits.MaxAge) != c.handsOver {
			t.Errorf("%+v: the messages returned after %v", c, took)
		}
	}
}

package outboxlocal_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

func TestEventGetsANewTimeoutAfterItsTurnAndOtherConsumersAreCalledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, releases int
		var left time.Duration
		hasTurn := false
		turn := &relayed.Turn{Await: func(context.Context) func() {
			time.Sleep(8 * time.Second)
			hasTurn = true
			return func() { releases++ }
		}}
		idle := func(context.Context, *outbox.Message) error {
			calls++
			return nil
		}
		busy := func(ctx context.Context, _ *outbox.Message) error {
			if !hasTurn {
				return &inbox.HandlerError{Err: relayed.Mark(delivery.ErrNotStarted, turn)}
			}
			deadline, _ := ctx.Deadline()
			left = time.Until(deadline)
			return nil
		}
		relay(t, enqueue(t, 1), newPublisher(idle, busy))
		if calls != 1 || releases != 1 || left != 9*time.Second {
			t.Errorf("got %d calls, %d releases and %v, want 1, 1 and 9s", calls, releases, left)
		}
	})
}

// uninterested is a consumer of other events.
type uninterested struct{ handler }

func (uninterested) Handles(string) bool { return false }

func TestOnlyConsumersOfAnEventShareItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var left []time.Duration
		var wrapper handler = func(ctx context.Context, _ *outbox.Message) error {
			deadline, _ := ctx.Deadline()
			left = append(left, time.Until(deadline))
			return nil
		}
		relay(t, enqueue(t, 1), outboxlocal.NewPublisher(outboxlocal.PublisherConfig{},
			wrapper, uninterested{wrapper}, uninterested{wrapper}, wrapper))
		if len(left) != 4 || left[0] != 4500*time.Millisecond {
			t.Errorf("got the timeouts %v, want four, starting with 4.5s", left)
		}
	})
}

package outbox

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
)

// publishInTurn publishes an event. If a consumer in this process has no capacity for the event, it
// waits for capacity and then starts PublishTimeout again. After waiting for one PublishTimeout,
// the event goes back to the outbox, so that other events get a worker and its shard can move.
func (w worker) publishInTurn(
	ctx context.Context, a *ledger.Attempt, e *ledger.Event,
) ledger.Outcome {
	offers := new(relayed.Offers)
	outcome := w.publishOne(ctx, e, offers)
	turn := offers.Next()
	if turn == nil {
		return outcome
	}
	wait, cancel := context.WithTimeout(w.reading, w.config.PublishTimeout)
	defer cancel()
	for ; turn != nil && outcome.Result == ledger.Refused; turn = offers.Next() {
		release := w.awaitTurn(wait, a, turn)
		if wait.Err() == nil && w.mayPublish(ctx) {
			outcome = w.publishOne(ctx, e, offers)
		}
		release()
	}
	return outcome
}

// awaitTurn leaves the worker's part of the concurrency to other topics and stores while it waits.
func (w worker) awaitTurn(
	ctx context.Context, a *ledger.Attempt, turn *relayed.Turn,
) (release func()) {
	if common := env.From(ctx).Shared; common != nil {
		common.Publisher.Leave()
		defer common.Publisher.Enter(w.config.Concurrency)
	}
	resume := w.ledger.Suspend(a)
	defer resume()
	return turn.Await(ctx)
}

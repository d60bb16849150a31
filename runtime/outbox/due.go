package outbox

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// The oldest due events are looked up at intervals between these, which grow with the cost.
	minDueSearch, maxDueSearch = 10 * time.Second, time.Minute
	// dueSlack allows for a statement that had read the clock, but had not yet written its row.
	dueSlack = 2 * time.Second
)

// duePositions says where the polls for due retries and delayed events start. An old snapshot keeps
// the index entries of finished events, and a poll from the start would pass over all of them.
type duePositions struct {
	latest atomic.Pointer[eventstore.FindOldestDueResult]
}

// get returns zero times, which exclude no event, unless the last search has succeeded.
func (p *duePositions) get() eventstore.FindOldestDueResult {
	if latest := p.latest.Load(); latest != nil {
		return *latest
	}
	return eventstore.FindOldestDueResult{}
}

// follow updates the positions until ctx ends. Each search reads the indexes from their start, so
// it moves a position back to any event that the polls have missed.
func (p *duePositions) follow(ctx context.Context, store *eventstore.Core) {
	finder := store.DueFinder
	if finder == nil {
		return
	}
	defer p.latest.Store(nil)
	queryCtx, cancel := waits.Linger(ctx, endGrace)
	defer cancel()
	for ctx.Err() == nil {
		began := time.Now()
		limited, cancel := context.WithTimeout(queryCtx, maxDueSearch)
		oldest, err := finder.FindOldestDue(limited, eventstore.FindOldestDueParams{})
		cancel()
		if err != nil { // the polls themselves report an outage
			p.latest.Store(nil)
		} else {
			oldest.Retry = oldest.Retry.Add(-dueSlack)
			oldest.Delayed = oldest.Delayed.Add(-dueSlack)
			p.latest.Store(&oldest)
		}
		waits.Sleep(ctx, min(max(minDueSearch, 100*time.Since(began)), maxDueSearch))
	}
}

package waiting

import (
	"cmp"
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// A replay starts only if no earlier dead message that it is ordered with has Replays above 0. That
// covers replays that are pending, running, interrupted or failed, in any release. Replays do not
// use holds, because a parked message must not delay its key's new events.

const (
	// upkeepTimeout limits the handlers that Upkeep runs itself. It is a subscriber's default.
	upkeepTimeout = 5 * time.Minute
	// A search lists all pending replays. It is therefore skipped once for each queuedPerSkip
	// messages that were behind others of their key, up to maxSkips times.
	queuedPerSkip, maxSkips = 1000, 12
)

// replaySearch is the state between searches for requested replays.
type replaySearch struct{ skips int }

// RunReplays has the subscriber's Retrier run the requested replays. Without a subscriber, it runs
// them itself, one key at a time, unless the consumer is paused. After an error it continues with
// other keys, since the message may be the cause, and returns the first error.
func (w *Store) RunReplays(ctx context.Context) (first error) {
	if r := w.holds.retrier.Load(); r != nil && r.config.Replay != nil &&
		incoming.HasSubscriber(ctx) {
		return nil
	}
	mayRun := func() bool {
		paused, err := w.inbox.CheckPause(ctx)
		first = cmp.Or(first, err)
		return err == nil && !paused
	}
	err := w.findReplays(ctx, &w.replays.search, func(d DeadMessage) {
		if mayRun() {
			err := w.replayKey(ctx, d, w.upkeepRetrier(), nil, mayRun)
			first = cmp.Or(first, err)
		}
	})
	return cmp.Or(first, err)
}

// findReplays calls start with the first requested replay of each key, without its payload. It
// also deletes the blocked messages whose events have been applied.
func (w *Store) findReplays(
	ctx context.Context, s *replaySearch, start func(DeadMessage),
) (first error) {
	if s.skips > 0 {
		s.skips--
		return nil
	}
	seen, queued := map[ordering.Key]bool{}, 0
	for p := (consumerstore.ReadWaitingParams{Consumer: w.consumer, Limit: minPage}); ; {
		r, err := dbcall.Do(ctx, w.db.ReadWaiting, p)
		if err != nil || len(r.Messages) == 0 {
			s.skips = min(queued/queuedPerSkip, maxSkips)
			return cmp.Or(first, err)
		}
		for _, d := range r.Messages {
			p.After = d.Number
			switch {
			case !d.Replaying:
				first = cmp.Or(first, w.Resolve(ctx, d.Number))
			case d.Key != "" && seen[orderOf(&d)]:
				queued++
			default:
				seen[orderOf(&d)] = true
				start(d)
			}
		}
		p.Limit = w.nextPageSize(len(r.Messages))
	}
}

// ofKey selects the dead messages of a key that follow a number.
func (w *Store) ofKey(key string, after int64) inboxstore.ListDeadMessagesParams {
	return inboxstore.ListDeadMessagesParams{
		Filter: Filter{Filter: storage.Filter{Key: received.StoredKey(key)}, Consumer: w.consumer},
		After:  after,
	}
}

// isHeldBack reports whether the replay of an earlier event of d's key has not succeeded. It looks
// at the messages whose numbers are above checked.
func (w *Store) isHeldBack(ctx context.Context, d *DeadMessage, checked int64) (bool, error) {
	if d.Key == "" || checked >= d.Number-1 {
		return false, nil
	}
	p := w.ofKey(d.Key, checked)
	for p.Limit = 1; ; p.Limit = min(10*p.Limit, sweepChunk) { // d itself is usually first
		r, err := dbcall.Do(ctx, w.db.ListDeadMessages, p)
		if err != nil || len(r.Messages) == 0 {
			return false, err
		}
		for _, earlier := range r.Messages {
			p.After = earlier.Number
			if earlier.Number >= d.Number {
				return false, nil
			}
			if !isReplay(earlier) || earlier.RecordID() == d.RecordID() ||
				!orderOf(&earlier).IsOrderedWith(orderOf(d)) {
				continue
			}
			if known, err := w.knownVersion(ctx, &earlier); known == nil {
				return true, err
			}
		}
	}
}

// markReplay begins the replay of a dead message, or leaves it to another process. It reports false
// if another one has been faster.
func (w *Store) markReplay(
	ctx context.Context, d DeadMessage, replaying bool, text string,
) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbcall.Timeout)
	defer cancel()
	r, err := w.db.MarkReplay(ctx, consumerstore.MarkReplayParams{
		Consumer: d.Consumer, Event: d.ID, Version: d.Version, Replaying: replaying,
		Error: errorAfterReplay(d, text),
	})
	return r.Changed, err
}

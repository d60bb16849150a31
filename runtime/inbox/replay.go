package inbox

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/external"
	"github.com/outboxgen/outboxgen/runtime/internal/incoming"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// A replay starts only if no earlier dead message of its key has Replays above 0. That covers
// replays that are pending, running, interrupted or failed, in any release. Replays do not use
// holds, because a parked message must not delay its key's new events. Older generated code has a
// weaker rule; see mayPass.

const (
	replayChunk   = 10              // messages read at a time, since they may be large
	replayTimeout = 5 * time.Minute // for each message, as in a subscriber
	// Upkeep skips the replays once for each heldPerSkip that were held back, up to maxSkips times.
	heldPerSkip, maxSkips = 1000, 12
)

// replays is the state that Upkeep keeps between calls.
type replays struct {
	skips     int
	anyDead   bool             // as of the last sweep
	unscanned int              // calls since the last search for interrupted replays
	begun     map[int64]string // the errors of the replays that this search found, by number
}

// replayPass records, by key, the progress of one call of replay.
type replayPass struct {
	waits   map[string]bool
	checked map[string]int64 // the number up to which no message holds back a replay
}

// replay runs the requested replays. After an error it continues with other keys, since the message
// may be the cause. It returns the first error.
func (i *Inbox[Tx]) replay(ctx context.Context) (first error) {
	if i.replays.skips > 0 {
		i.replays.skips--
		return nil
	}
	pass, held := replayPass{map[string]bool{}, map[string]int64{}}, 0
	for after := int64(0); ; {
		r, err := inTime(ctx, recordTimeout, i.store.ReadWaiting, ReadWaitingParams{
			Consumer: i.consumer, After: after, Limit: replayChunk,
		})
		if err != nil || len(r.Messages) == 0 {
			i.replays.skips = min(held/heldPerSkip, maxSkips)
			return cmp.Or(first, err)
		}
		for _, d := range r.Messages {
			after = d.Number
			d = d.delivered()
			done := false
			if !d.Replaying || !pass.waits[d.Key] {
				done, err = i.reconsider(ctx, pass, d)
				first = cmp.Or(first, err)
			}
			if !done && d.Key != "" {
				pass.waits[d.Key] = true
				held++
			}
		}
	}
}

// reconsider replays d if that was requested, and deletes it once its event is applied. It reports
// whether later replays of the key may start.
func (i *Inbox[Tx]) reconsider(
	ctx context.Context, pass replayPass, d DeadMessage,
) (done bool, err error) {
	if !d.Replaying {
		r, err := inTime(ctx, recordTimeout, i.store.Handled,
			HandledParams{Consumer: i.consumer, Event: d.RecordID()})
		if err != nil || !r.Handled {
			return true, err
		}
		return true, i.resolve(ctx, d.Number)
	}
	if !i.names[d.Type] && d.Type != external.Untyped {
		return false, nil // it waits, with its key, for a process that handles the event
	}
	if held, err := i.isHeldBack(ctx, pass, d); err != nil || held {
		return false, err
	}
	m, err := i.reread(ctx, d)
	if errors.Is(err, incoming.ErrUnavailable) {
		return false, err
	} else if err == nil && !i.acceptsSource(m) {
		err = ErrUnexpectedSource
	}
	if err != nil {
		_, err := i.markReplay(ctx, d, false, storedError(ctx, &d.Message, err))
		return false, err
	}
	begun := interruptedText(d.replayStarts()%maxReplayStarts + 1)
	if taken, err := i.markReplay(ctx, d, false, begun); err != nil || !taken {
		return false, err // another process has it
	}
	return i.replayOne(ctx, d, m)
}

// isHeldBack reports whether the replay of an earlier event of d's key has not succeeded.
func (i *Inbox[Tx]) isHeldBack(ctx context.Context, pass replayPass, d DeadMessage) (bool, error) {
	if d.Key == "" {
		return false, nil
	}
	p := ListDeadMessagesParams{
		Filter: Filter{Filter: storage.Filter{Key: storedKey(d.Key)}, Consumer: i.consumer},
		After:  pass.checked[d.Key],
	}
	for p.Limit = 1; ; p.Limit = min(10*p.Limit, sweepChunk) { // d itself is usually first
		r, err := inTime(ctx, recordTimeout, i.store.ListDeadMessages, p)
		if err != nil || len(r.Messages) == 0 {
			return false, err
		}
		for _, earlier := range r.Messages {
			switch p.After = earlier.Number; {
			case earlier.Number >= d.Number:
				return false, nil
			case !earlier.isReplay(), i.mayPass(earlier):
				pass.checked[d.Key] = earlier.Number
			case earlier.RecordID() != d.RecordID():
				return true, nil
			}
		}
	}
}

// replayOne is reconsider for a message that this process has taken, and m is its event.
func (i *Inbox[Tx]) replayOne(
	ctx context.Context, d DeadMessage, m *outbox.Message,
) (done bool, err error) {
	handling, cancel := context.WithTimeout(i.passingHold(withArrival(ctx), m), replayTimeout)
	defer cancel()
	handling, span := i.startSpan(handling, m)
	outcome, failed := i.apply(handling, m, i.call)
	endSpan(span, outcome, nil)
	switch {
	case failed == nil:
		if o := i.observerIn(ctx); outcome == OutcomeApplied && o != nil {
			o.Observe(metrics.Replayed.With(1, i.consumer, m.TypeName()))
		}
		return true, i.resolve(ctx, d.Number)
	case i.committedEarly(ctx, m, failed):
		if err := i.resolve(ctx, d.Number); err != nil {
			return true, err
		}
		_, err := i.parkCommitted(ctx, m, failed)
		return true, err
	case errors.Is(failed, ErrInFlight), errors.Is(failed, ErrUnknownVersion):
		_, err := i.markReplay(ctx, d, true, d.Error) // for another process
		return false, err
	case !failed.isTheMessages(ctx):
		_, err := i.markReplay(ctx, d, true, d.Error)
		return false, errors.Join(failed, err)
	}
	d.Attempts++
	d.Error = d.errorAfterReplay(storedError(ctx, m, failed.Err))
	_, err = i.record(ctx, 0, d)
	return i.isOlder && !d.Blocking, err // see mayPass
}

// markReplay begins the replay of a dead message, or leaves it to another process. It reports false
// if another one has been faster.
func (i *Inbox[Tx]) markReplay(
	ctx context.Context, d DeadMessage, replaying bool, text string,
) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	r, err := i.store.MarkReplay(ctx, MarkReplayParams{
		Consumer: d.Consumer, Event: d.ID, Version: d.Version, Replaying: replaying,
		Error: d.errorAfterReplay(text),
	})
	if errors.Is(err, storage.ErrUnsupported) { // generated before there was one
		return true, nil
	}
	return r.Changed, err
}

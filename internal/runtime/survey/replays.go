package survey

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// PendingReplay is the first requested replay of a key.
type PendingReplay struct {
	ID    outbox.ID
	Type  string
	Cause *inboxstore.DeadMessage // the earlier replay that holds it back, if any

	isReserved bool
}

// These bound the messages that are read, and the keys that are reported.
const replayPage, maxReplayPages, maxReplayKeys = 10, 5, 3

// pendingReplays returns the first pending replays of a few keys.
func pendingReplays(
	ctx context.Context, store consumerstore.Store, consumer string,
) (all []PendingReplay, _ error) {
	p, seen := consumerstore.ReadWaitingParams{Consumer: consumer, Limit: replayPage},
		map[ordering.Key]bool{}
	for page := 0; page < maxReplayPages && len(all) == 0; page++ {
		r, err := store.ReadWaiting(ctx, p)
		for _, d := range r.Messages {
			p.After = d.Number
			key := operation.MessageOrder(&d)
			if err != nil || !d.Replaying || seen[key] || len(all) == maxReplayKeys {
				continue
			}
			pending := PendingReplay{ID: d.ID, Type: d.TypeName()}
			pending.isReserved = isReserved(ctx, store, &d)
			pending.Cause, err = earlierReplay(ctx, store, d)
			all, seen[key] = append(all, pending), true
		}
		if err != nil || len(r.Messages) < p.Limit {
			return all, err
		}
	}
	return all, nil
}

func earlierReplay(
	ctx context.Context, store consumerstore.Store, d inboxstore.DeadMessage,
) (*inboxstore.DeadMessage, error) {
	if d.Key == "" {
		return nil, nil
	}
	p := inboxstore.ListDeadMessagesParams{
		Filter: inboxstore.Filter{Filter: storage.Filter{Key: d.Key}, Consumer: d.Consumer},
		Limit:  100,
	}
	for range Limit / p.Limit {
		r, err := store.ListDeadMessages(ctx, p)
		if err != nil || len(r.Messages) == 0 {
			return nil, err
		}
		for _, earlier := range r.Messages {
			if p.After = earlier.Number; earlier.Number >= d.Number {
				return nil, nil
			}
			if earlier.Replays > 0 && earlier.RecordID() != d.RecordID() &&
				operation.MessageOrder(&earlier).IsOrderedWith(operation.MessageOrder(&d)) {
				return &earlier, nil
			}
		}
	}
	return nil, nil
}

// inProgress reports whether d is being replayed, or will be again if its process has ended.
func inProgress(d *inboxstore.DeadMessage) bool { return received.ParseReplay(d.Error).Resumes() }

// messageError returns the error to show for d, or "" if its replay is in progress.
func messageError(d *inboxstore.DeadMessage) string {
	if inProgress(d) {
		return ""
	}
	return operation.MessageError(d.TypeName(), d.Error, false)
}

// heldBy describes the replays that wait for that of cause.
func (c Consumer) heldBy(cause *inboxstore.DeadMessage) Problem {
	id := cause.ID.String()
	state := "has failed or not ended; replay it after a fix, or skip it with inbox park"
	kind, command := FailedReplay, "inbox replay --consumer "+c.Name+" "+id
	if inProgress(cause) {
		kind, state, command = PendingReplays, "is in progress", "inbox show "+id
	}
	return Problem{
		Reason: "later replays of its key wait for message " + id + ", whose replay " + state,
		Kind:   kind, Error: messageError(cause), Command: command, Page: "event?id=" + id,
	}
}

// replayProblems lists the replays that are held back or, if there are none, the next one.
func (c Consumer) replayProblems() (all []Problem) {
	for _, r := range c.Replays {
		if r.Cause != nil {
			all = append(all, c.heldBy(r.Cause))
		}
	}
	if len(all) > 0 || len(c.Replays) == 0 {
		return all
	}
	next := c.Replays[0]
	reason := "is waiting for its turn, or needs a running release that handles " + next.Type
	if next.isReserved {
		reason = "has " + reservedKey
	}
	return []Problem{{
		Kind: PendingReplays, Reason: "replays are pending; the next " + reason,
		Command: "inbox show " + next.ID.String(), Page: "event?id=" + next.ID.String(),
	}}
}

package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// maxBlockers limits the dead rows that a survey reads, for each subject, to find held keys.
const maxBlockers = 1000

// onlyBlocking narrows a list of the console to the rows that hold their keys.
const onlyBlocking = "&blocking=yes"

// heldProblem names the first of the keys that wait for an operator, with its blocker. The noun is
// the kind of blocker, group is the group of its commands, and list is its list in the console.
func (b BlockedKeys) heldProblem(noun, group, flags, list string) Problem {
	id := b.event.String()
	return Problem{
		Reason: fmt.Sprintf("keys held by a %s: %d; the first continues when you replay %s, or "+
			"give it up with %s discard", noun, b.count, id, group),
		Command: group + " replay " + flags + id, Key: b.key,
		Page: list + onlyBlocking, Blocker: b.event,
	}
}

// findHeldKeys adds the topic's dead letters that hold their keys to holders, and returns the first
// of all its dead letters.
func (t *Topic) findHeldKeys(
	ctx context.Context, store *parts.Store, holders map[string]eventstore.EventStatus,
) ([]eventstore.EventStatus, error) {
	r, err := store.FindEvents(ctx, eventstore.FindEventsParams{
		State: eventstore.StateDead, Filter: storage.Filter{Topic: t.Name}, Limit: maxBlockers,
	})
	for _, e := range r.Events {
		if e.Blocking {
			t.heldByDead.add(BlockedKeys{1, e.Key, e.ID})
			holders[e.Key] = e
		}
	}
	if t.heldByDead.count > 0 {
		t.heldByDead.count = max(t.heldByDead.count, t.DeadHolders) // some may be beyond the page
	}
	return r.Events[:min(1, len(r.Events))], err
}

// eventsBehind describes the pending events of a topic that wait for an event of another topic. A
// key's order spans its topics, so the topic's own figures do not show the cause.
type eventsBehind struct {
	events  int
	blocker eventstore.EventStatus // of the first of them
	// explainsWait reports that each old event that was examined waits for an earlier event.
	explainsWait bool
}

// IsHeldBack reports whether some of the topic's pending events hold their key, or wait behind a
// dead letter or an event of another topic.
func (t Topic) IsHeldBack() bool { return t.PendingHolders > 0 || t.behind.explainsWait }

// findEventsBehind compares the first pending events with the events that hold their keys. The
// caller has put the dead letters among those into holders.
func (r *Reader) findEventsBehind(
	ctx context.Context, s *Survey, holders map[string]eventstore.EventStatus,
) error {
	if !slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.Held > 0 }) {
		return nil
	}
	first, err := r.store.FindEvents(ctx,
		eventstore.FindEventsParams{State: eventstore.StatePending, Limit: maxBlockers})

	behind, isUnexplained := map[string]eventsBehind{}, map[string]bool{}
	for _, e := range first.Events {
		holder, isHeld := holders[e.Key]
		if !isHeld && r.HoldsKey(&e) {
			holders[e.Key] = e
		}
		if !isHeld || holder.Seq > e.Seq || !r.isOrdered(&e) {
			isUnexplained[e.Topic] = isUnexplained[e.Topic] || s.Now.Sub(e.At) > waitTimeout
			continue
		}

		b := behind[e.Topic]
		b.explainsWait = true
		hasFailed := holder.Blocking || isRefused(&holder) // a delay is no problem
		if hasFailed && holder.Topic != e.Topic {
			if b.events++; b.events == 1 {
				b.blocker = holder
			}
		}
		behind[e.Topic] = b
	}

	for i, t := range s.Topics {
		b := behind[t.Name]
		b.explainsWait = b.explainsWait && !isUnexplained[t.Name]
		s.Topics[i].behind = b
	}
	return err
}

func (b eventsBehind) problem() Problem {
	e, noun := b.blocker, "failing event"
	if e.Blocking {
		noun = "dead letter"
	}
	return Problem{
		Reason: fmt.Sprintf("events that wait for another topic: %d; the first is behind the "+
			"%s %s of topic %s", b.events, noun, e.ID, e.Topic),
		Error: operation.MessageError(e.TypeName(), e.Error, false), Key: e.Key,
		Command: "events show " + e.ID.String(), Page: "event?id=" + e.ID.String(), Blocker: e.ID,
	}
}

// findHeldKeys finds the first key that the consumer's messages block. It also takes the messages
// whose keys events park has released out of the survey's counts, as operation.ListMessages
// describes.
func (c *Consumer) findHeldKeys(ctx context.Context, store *parts.Store, s *Survey) error {
	p := inboxstore.ListDeadMessagesParams{
		Filter: inboxstore.Filter{Consumer: c.Name}, Limit: maxBlockers,
	}
	page, err := store.Inbox.ListDeadMessages(ctx, p)
	if err != nil {
		return err
	}

	blocking := slices.DeleteFunc(page.Messages,
		func(m inboxstore.DeadMessage) bool { return !m.Blocking })
	operation.ClearReleased(ctx, store, blocking)
	for _, m := range blocking {
		if m.Blocking {
			c.held.add(BlockedKeys{1, m.Key, m.ID})
			continue
		}
		c.Blocking = max(0, c.Blocking-1)
		for i, n := range s.DeadMessages.Counts {
			if n.Consumer == m.Consumer && n.Type == m.Type && n.Version == m.Version {
				s.DeadMessages.Counts[i].Blocking = max(0, n.Blocking-1)
			}
		}
	}

	if c.held.count > 0 {
		c.held.count = max(c.held.count, c.Blocking) // which includes those beyond the page
	}
	return nil
}

// findHeldKeys finds the keys that the queue's dead jobs hold.
func (q *Queue) findHeldKeys(ctx context.Context, db jobstore.DB) error {
	holds, err := db.Holds(ctx, q.Queue, maxBlockers)
	if len(holds) == 0 {
		return err
	}
	first := holds[0]
	found, err := db.List(ctx, jobstore.Page{After: first.Seq - 1, Limit: 1})
	if len(found) > 0 && found[0].Seq == first.Seq {
		q.held = BlockedKeys{len(holds), first.Key, found[0].ID}
	}
	return err
}

// findBlocker finds the job for which the queue's first blocked job waits.
func (q *Queue) findBlocker(ctx context.Context, r *Reader, now time.Time) error {
	store := r.store
	blocked := jobs.Filter{Queue: q.Queue, State: jobs.StateBlocked}
	for j, err := range jobs.OperatorOf(store).List(ctx, blocked) {
		if err == nil {
			q.Blocker, err = r.JobBlocker(ctx, j, now)
		}
		return err
	}
	return nil
}

package survey

import (
	"context"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// maxBlockers limits the dead rows that a survey reads, for each subject, to find held keys.
const maxBlockers = 1000

// heldProblem names the first of the keys that wait for an operator, with its blocker. The noun is
// the kind of blocker, group is the group of its commands, and list is its list in the console.
func (b BlockedKeys) heldProblem(noun, group, flags, list string) Problem {
	id := b.event.String()
	return Problem{
		Reason: fmt.Sprintf("keys held by a %s: %d; the first continues when you replay %s, or "+
			"give it up with %s discard", noun, b.count, id, group),
		Command: group + " replay " + flags + id, Key: b.key, Page: list + "?id=" + id,
	}
}

// findHeldKeys finds the keys that a topic's dead letters hold, and returns the first dead letter.
func (t *Topic) findHeldKeys(
	ctx context.Context, store storage.Operator,
) ([]storage.EventStatus, error) {
	r, err := store.FindEvents(ctx, storage.FindEventsParams{
		State: storage.StateDead, Filter: storage.Filter{Topic: t.Name}, Limit: maxBlockers,
	})
	for _, e := range r.Events {
		if e.Blocking {
			t.heldByDead.add(BlockedKeys{1, e.Key, e.ID})
		}
	}
	return r.Events[:min(1, len(r.Events))], err
}

// findHeldKeys finds the first key that the consumer's messages block. It also takes the messages
// whose keys events park has released out of the survey's counts, as operation.ListMessages
// describes.
func (c *Consumer) findHeldKeys(ctx context.Context, store storage.Operator, s *Survey) error {
	p := inboxstore.ListDeadMessagesParams{
		Filter: inbox.Filter{Consumer: c.Name}, Limit: maxBlockers,
	}
	page, err := store.(inbox.Operator).ListDeadMessages(ctx, p)
	if err != nil {
		return err
	}

	blocking := slices.DeleteFunc(page.Messages,
		func(m inbox.DeadMessage) bool { return !m.Blocking })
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

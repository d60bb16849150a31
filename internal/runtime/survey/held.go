package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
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
// the kind of blocker, group is the group of its commands, filter is the flag that selects all dead
// work of the subject, and list is its list in the console.
func (b BlockedKeys) heldProblem(kind Kind, noun, group, filter, list string) Problem {
	id := b.event.String()
	p := Problem{
		Kind: kind, Key: b.key, Tenant: b.tenant, Page: list + onlyBlocking, Blocker: b.event,
		Reason: fmt.Sprintf("keys held by a %s: %d; the first continues when you replay %s, or "+
			"give it up with %s discard", noun, b.count, id, group),
	}
	switch {
	case b.count > 1:
		p.Reason += "; the command also replays all the other dead work"
		p.Command = group + " replay" + filter
	case kind == HeldByMessage: // another consumer may have parked the same event
		p.Command = group + " replay" + filter + " " + id
	default:
		p.Command = group + " replay " + id
	}
	return p
}

// findHeldKeys adds the topic's dead letters that hold their keys to held, and returns the first of
// all its dead letters.
func (t *Topic) findHeldKeys(
	ctx context.Context, store *parts.Store, held holders,
) ([]eventstore.EventStatus, error) {
	r, err := store.FindEvents(ctx, eventstore.FindEventsParams{
		State: eventstore.StateDead, Filter: storage.Filter{Topic: t.Name}, Limit: maxBlockers,
	})
	tenants := operation.TenantsOf(store)
	for _, e := range r.Events {
		if e.Blocking {
			t.heldByDead.add(oneKey(e.Key, tenants.Of(e.TypeName(), e.Headers), e.ID))
			held.add(&e, true)
		}
	}
	if t.heldByDead.count > 0 {
		t.heldByDead.count = max(t.heldByDead.count, t.DeadHolders) // some may be beyond the page
	}
	return r.Events[:min(1, len(r.Events))], err
}

// holder is an unpublished event for which later events may wait.
type holder struct {
	key ordering.Key
	seq int64
	// isFailing reports that the event has failed, or waits for a failure in its topic.
	isFailing bool
}

// holdsBack reports whether an ordered event waits for h, as the relay decides it.
func (h holder) holdsBack(e *eventstore.EventStatus) bool {
	return h.seq < e.Seq && h.key.IsRelatedTo(e.Order()) && (h.key.Topic == e.Topic || !h.isFailing)
}

// holders has the known holders of each key's text.
type holders map[string][]holder

// add records an event. Events of one topic must be added in their order.
func (all holders) add(e *eventstore.EventStatus, isFailing bool) holder {
	h := holder{e.Order(), e.Seq, isFailing}
	for _, other := range all[e.Key] {
		if other.isFailing && other.seq < h.seq && other.key.IsOrderedWith(h.key) {
			h.isFailing = true
		}
	}

	isImplied := func(other holder) bool {
		return other.key == h.key && other.seq < h.seq && other.isFailing == h.isFailing
	}
	if !slices.ContainsFunc(all[e.Key], isImplied) {
		all[e.Key] = append(all[e.Key], h)
	}
	return h
}

func isUnreachable(outages []eventstore.UnreachableTopic, topic string) bool {
	return slices.ContainsFunc(outages,
		func(u eventstore.UnreachableTopic) bool { return u.Topic == topic })
}

// IsHeldBack reports whether some of the topic's pending events hold their key, or wait behind a
// dead letter or a delayed event.
func (t Topic) IsHeldBack() bool { return t.PendingHolders > 0 || t.isWaitExplained }

// explainWaits compares the first pending events with the events that hold their keys, and sets
// each topic's isWaitExplained. The caller has added the dead letters among those to held.
func (r *Reader) explainWaits(ctx context.Context, s *Survey, held holders) error {
	if !slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.Held > 0 }) {
		return nil
	}
	first, err := r.store.FindEvents(ctx,
		eventstore.FindEventsParams{State: eventstore.StatePending, Limit: maxBlockers})

	isWaiting, isUnexplained := map[string]bool{}, map[string]bool{}
	for _, e := range first.Events {
		isBehind := r.isOrdered(&e) &&
			slices.ContainsFunc(held[e.Key], func(h holder) bool { return h.holdsBack(&e) })
		if isBehind || r.HoldsKey(&e) {
			held.add(&e, r.IsFailing(&e) || isUnreachable(s.Unreachable, e.Topic))
		}

		if isBehind {
			isWaiting[e.Topic] = true
		} else if s.Now.Sub(e.At) > waitTimeout {
			isUnexplained[e.Topic] = true
		}
	}

	for i, t := range s.Topics {
		s.Topics[i].isWaitExplained = isWaiting[t.Name] && !isUnexplained[t.Name]
	}
	return err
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
	tenants := operation.TenantsOf(store)
	for _, m := range blocking {
		if m.Blocking {
			c.held.add(oneKey(m.Key, tenants.Of(m.TypeName(), m.Headers), m.ID))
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
func (q *Queue) findHeldKeys(ctx context.Context, store *parts.Store) error {
	holds, err := store.Jobs.Holds(ctx, q.Queue, maxBlockers)
	if len(holds) == 0 {
		return err
	}
	first := holds[0]
	found, err := store.Jobs.List(ctx, jobstore.Page{After: first.Seq - 1, Limit: 1})
	if len(found) > 0 && found[0].Seq == first.Seq {
		tenant := operation.TenantsOf(store).Of("", jobrows.ValuesOf(found[0].Headers))
		q.held = oneKey(first.Key, tenant, found[0].ID)
		q.held.count = len(holds)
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

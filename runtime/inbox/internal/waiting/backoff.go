package waiting

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A key has one hold for all tenants, and on some brokers for all topics, because that is the row
// which the claims of release 0.9 look for. Such a hold is split: a failure postpones only the
// messages that are ordered with it.
//
//   - Each message that has failed has a backoff of its own. A page leaves out the messages that
//     wait behind a backoff, and the hold is due when the first of its messages is.
//   - A delivery whose claim meets the hold may pass it, if no waiting message is ordered with it.

// isSplit reports whether a hold can have messages that are not ordered with each other.
func (w *Store) isSplit(h *Hold) bool { return h.Key != "" && w.splitsHolds() }

// splitsHolds reports false for an operator's command, which only makes a hold due.
func (w *Store) splitsHolds() bool {
	return w.config != nil &&
		(w.config.KeyTenant != nil || w.config.HasSeveralTopics && !w.holds.byTopic.Load())
}

// orderOf returns the identity of a stored message.
func orderOf(d *DeadMessage) ordering.Key {
	return ordering.Key{
		Tenant: d.KeyTenant, Topic: eventstore.Text(d.Topic), Text: received.StoredKey(d.Key),
	}
}

// withTenant returns d with the tenant to whom its key belongs.
func (w *Store) withTenant(d DeadMessage) DeadMessage {
	if w.config != nil && w.config.KeyTenant != nil && d.Key != "" {
		d.KeyTenant = w.config.KeyTenant(&d.Message)
	}
	return d
}

// MayPassHold reports whether m, whose claim has met a hold, follows none of the hold's messages.
// That cannot change afterwards, because a message is stored before its successor is delivered.
func (w *Store) MayPassHold(ctx context.Context, m *outbox.Message) (mayPass bool) {
	h, d := w.holdOf(m), w.withTenant(DeadMessage{Consumer: w.consumer, Message: *m})
	if !w.isSplit(&h) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	err := dbcall.InBriefTx(ctx, w.db, func(tx any) error {
		first, err := w.firstOf(ctx, tx, h, orderOf(&d))
		mayPass = first == nil
		return err
	})
	// A message that a command has just parked may still commit. After an error, m is stored.
	return err == nil && mayPass && !w.IsReserved(ctx, &d)
}

// firstOf returns the first of a hold's messages that is ordered with a key, or nil.
func (w *Store) firstOf(
	ctx context.Context, tx any, h Hold, key ordering.Key,
) (*DeadMessage, error) {
	h.Head = 0 // after a move, new messages can have numbers below the head
	r, err := w.db.ReadHeld(ctx, tx, consumerstore.ReadHeldParams{
		Hold: h, Topic: key.Topic, Key: key.Text, KeyTenant: key.Tenant, Limit: 1,
	})
	if err != nil || len(r.Messages) == 0 {
		return nil, err
	}
	return &r.Messages[0], nil
}

// backOff postpones the first message of a tenant and topic.
func (w *Store) backOff(
	ctx context.Context, tx any, h Hold, first *DeadMessage, failures int, delay time.Duration,
) error {
	if delay > 0 && w.config.IsHeld(first) {
		delay = heldDelay
	}
	return w.db.SaveBackoff(ctx, tx, h,
		consumerstore.Backoff{Head: first.Number, Failures: failures, Remaining: delay})
}

// scheduleAdded makes a split hold due for those new messages that follow no other. If the first of
// them has failed, it is due after delay.
func (w *Store) scheduleAdded(
	ctx context.Context, tx any, h Hold, added []DeadMessage, hasFailed bool, delay time.Duration,
) error {
	hasNewFirst, seen := h.Head == 0, map[ordering.Key]bool{}
	for n := range added {
		d, key := &added[n], orderOf(&added[n])
		if seen[key] {
			continue
		}
		seen[key] = true

		first, err := w.firstOf(ctx, tx, h, key)
		isFirst := first != nil && first.ID == d.ID
		if isFirst && n == 0 && hasFailed {
			err = w.backOff(ctx, tx, h, first, delivery.From(ctx).History().Attempts, delay)
		}
		if err != nil {
			return err
		}
		hasNewFirst = hasNewFirst || isFirst
	}

	if !hasNewFirst {
		return nil
	}
	return w.postpone(ctx, tx, &h, 0)
}

// scheduleFailed postpones the message of a split hold whose retry has failed, unless an operator
// has removed it. Head is the number of its first version.
func (w *Store) scheduleFailed(
	ctx context.Context, tx any, h Hold, stuck *entry, head int64,
) error {
	first, err := w.firstOf(ctx, tx, h, orderOf(stuck.Row))
	if first != nil && first.Number == head {
		err = w.backOff(ctx, tx, h, first, h.Failures, stuck.delay)
	}
	if err != nil {
		return err
	}
	h.Failures = 0
	return w.postpone(ctx, tx, &h, 0)
}

// postponed has the tenants and topics of a key that wait, each with its first waiting message.
type postponed map[ordering.Key]int64

// leaveOut returns the messages that follow no postponed one. The others are postponed too.
func (p postponed) leaveOut(rows []DeadMessage) (due []DeadMessage) {
	for _, d := range rows {
		key := orderOf(&d)
		if first, known := p[key]; known && first <= d.Number {
			continue
		}
		if p.holdBack(key, d.Number) {
			p[key] = d.Number
		} else {
			due = append(due, d)
		}
	}
	return due
}

func (p postponed) holdBack(key ordering.Key, number int64) bool {
	for other, first := range p {
		if first < number && other.IsOrderedWith(key) {
			return true
		}
	}
	return false
}

// readDue returns the first messages of a split hold that may be tried now, given the first page of
// all its messages. If there are none, it returns the time until there are.
//
// A turn of the hold ends at its first failure, so a message that is always due must not always be
// first. Messages that have not failed therefore go first, and then the one that is most overdue.
func (w *Store) readDue(
	ctx context.Context, tx any, h *Hold, p consumerstore.ReadHeldParams, rows []DeadMessage,
) (due []DeadMessage, wait time.Duration, _ error) {
	backoffs, err := w.db.ReadBackoffs(ctx, tx, *h)
	if err != nil {
		return nil, 0, err
	}
	slices.SortFunc(backoffs,
		func(a, b consumerstore.Backoff) int { return cmp.Compare(a.Remaining, b.Remaining) })
	failures := map[int64]int{}
	for _, b := range backoffs {
		failures[b.Head] = b.Failures
	}

	// Each search that finds nothing admits one more of the messages that have failed.
	for ; ; backoffs = backoffs[1:] {
		if due, err = w.readPassing(ctx, tx, p, rows, backoffs); err != nil {
			return nil, 0, err
		}
		if len(due) > 0 {
			break
		}
		if backoffs[0].Remaining > 0 {
			h.Failures = failures[h.Head] // a lone message is retried by its hold alone
			return nil, backoffs[0].Remaining, nil
		}
	}

	// A message that has failed begins a page, because only the first one's failures are passed on.
	hasFailed := func(d DeadMessage) bool { return failures[d.Number] > 0 }
	if n := slices.IndexFunc(due[1:], hasFailed); n >= 0 {
		due = due[:n+1]
	}
	if hasFailed(due[0]) {
		h.Next = consumerstore.Backoff{Head: due[0].Number, Failures: failures[due[0].Number]}
	}
	return due, 0, nil
}

// readPassing returns the first messages of a split hold that wait behind none of the backoffs,
// given the first page of all its messages.
func (w *Store) readPassing(
	ctx context.Context, tx any, p consumerstore.ReadHeldParams, rows []DeadMessage,
	backoffs []consumerstore.Backoff,
) ([]DeadMessage, error) {
	waiting := postponed{}
	for _, b := range backoffs {
		key := ordering.Key{Tenant: b.KeyTenant, Topic: b.Topic, Text: p.Key}
		waiting[key] = min(b.Head, cmp.Or(waiting[key], b.Head))
	}

	for {
		passing := waiting.leaveOut(rows)
		_, allWait := waiting[ordering.Key{Topic: p.Topic, Text: p.Key}]
		if len(passing) > 0 || allWait || len(rows) < p.Limit {
			return passing, nil
		}

		p.Hold.Head, p.Limit = rows[len(rows)-1].Number+1, max(p.Limit, minPage)
		p.Passed = slices.Collect(maps.Keys(waiting))
		r, err := w.db.ReadHeld(ctx, tx, p)
		if err != nil {
			return nil, err
		}
		rows = r.Messages
	}
}

// deleteBackoffs deletes the backoffs of messages that have left.
func (w *Store) deleteBackoffs(ctx context.Context, numbers []int64) error {
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	return dbcall.InBriefTx(ctx, w.db, func(tx any) error {
		_, err := w.db.ChangeHeld(ctx, tx, consumerstore.ChangeHeldParams{DeleteBackoffs: numbers})
		return err
	})
}

// deletion returns the change that deletes waiting messages that have been applied.
func (w *Store) deletion(numbers []int64) consumerstore.ChangeHeldParams {
	change := consumerstore.ChangeHeldParams{Delete: numbers}
	if w.splitsHolds() {
		change.DeleteBackoffs = numbers
	}
	return change
}

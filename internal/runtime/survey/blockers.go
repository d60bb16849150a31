package survey

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Blocker is the event, message or job for which later work of the same key waits. It is zero if
// the work waits for none.
type Blocker struct {
	ID    outbox.ID `json:"id"`
	Type  string    `json:"type"`
	State string    `json:"state"`
}

// Exists reports whether b names any work.
func (b Blocker) Exists() bool { return b.ID != outbox.ID{} }

// isOrdered reports whether an event follows the earlier events of its key.
func (r *Reader) isOrdered(e *eventstore.EventStatus) bool {
	return e.Key != "" && !r.unordered[e.TypeName()]
}

// HoldsKey reports whether later events of an event's key must wait for an operator, a retry or a
// delay. A pending event that is being published holds nothing.
func (r *Reader) HoldsKey(e *eventstore.EventStatus) bool {
	if e.State != eventstore.StatePending {
		return e.Blocking
	}
	isWaiting := !e.NextAt.IsZero() || isRefused(e)
	return r.isOrdered(e) && isWaiting && e.ErrorClass != eventstore.ErrorBegun
}

// IsFailing reports whether an event holds its key because of a failure. The events of other topics
// pass such an event, whereas they wait for a delayed one.
func (r *Reader) IsFailing(e *eventstore.EventStatus) bool {
	return e.Blocking || e.Error != "" && r.HoldsKey(e)
}

// passesOn reports whether a blocker's own wait can have a cause that the waiting work is not
// ordered with. That is so if only the waiting work's key belongs to a tenant.
func passesOn(blocker, waiting ordering.Key) bool {
	return blocker.Tenant == "" && waiting.Tenant != ""
}

// EventBlocker returns the first unpublished event for which a pending event waits. That event has
// the same topic, unless nothing has failed in its own. If it has no tenant, and only waits for
// another tenant's failure or delay, that tenant's event is returned instead.
func (r *Reader) EventBlocker(ctx context.Context, e *eventstore.EventStatus) (Blocker, error) {
	if e.State != eventstore.StatePending || !r.isOrdered(e) {
		return Blocker{}, nil
	}
	first, err := r.eventBefore(ctx, e, false)
	if first == nil {
		return Blocker{}, err
	}

	if passesOn(first.Order(), e.Order()) && !r.HoldsKey(first) {
		var holder *eventstore.EventStatus
		holder, err = r.eventBefore(ctx, first, true)
		first = cmp.Or(holder, first)
	}
	return Blocker{first.ID, first.TypeName(), operation.EventState(first)}, err
}

// eventBefore returns the first event that holds a pending event back, or nil. With onlyHolders, it
// skips the events that do not hold their key.
func (r *Reader) eventBefore(
	ctx context.Context, e *eventstore.EventStatus, onlyHolders bool,
) (*eventstore.EventStatus, error) {
	// A standby does not know of outages. Without them, the blocker may be too early an event.
	outages, _ := r.store.ListUnreachable(ctx, eventstore.ListUnreachableParams{})
	earlier := holders{}
	isBlocker := func(other *eventstore.EventStatus) bool {
		isFailing := r.IsFailing(other) || isUnreachable(outages.Topics, other.Topic)
		return earlier.add(other, isFailing).holdsBack(e) && (!onlyHolders || r.HoldsKey(other))
	}

	// Pending events have no index on keys, so only a page of one event ends the scan early.
	for _, p := range []eventstore.FindEventsParams{
		{State: eventstore.StateDead, Filter: storage.Filter{Key: e.Key}, Limit: maxBlockers},
		{State: eventstore.StatePending, Filter: storage.Filter{Key: e.Key}, Limit: 1},
	} {
		for {
			page, err := r.store.FindEvents(ctx, p)
			if err != nil {
				return nil, err
			}
			for _, other := range page.Events {
				isPending := other.State == eventstore.StatePending
				if isPending && other.Seq >= e.Seq {
					return nil, nil
				}
				if (other.Blocking || isPending && r.isOrdered(&other)) && isBlocker(&other) {
					return &other, nil
				}
			}
			if len(page.Events) < p.Limit {
				break
			}
			p.After, p.Limit = page.End(p.After), min(p.Limit*10, maxBlockers)
		}
	}
	return nil, nil
}

// MessageBlocker returns the first message that a queued message waits for. If that has no tenant,
// and only waits for another tenant's failure, the failed message is returned instead.
func (r *Reader) MessageBlocker(ctx context.Context, d *inboxstore.DeadMessage) (Blocker, error) {
	if !d.Waiting() || d.Error != "" || d.Key == "" {
		return Blocker{}, nil
	}
	first, err := r.messageBefore(ctx, d, false)
	if first == nil {
		return Blocker{}, err
	}

	isQueued := first.Waiting() && first.Error == ""
	if isQueued && passesOn(operation.MessageOrder(first), operation.MessageOrder(d)) {
		var failed *inboxstore.DeadMessage
		failed, err = r.messageBefore(ctx, first, true)
		first = cmp.Or(failed, first)
	}
	return Blocker{first.ID, first.TypeName(), r.MessageState(first)}, err
}

// messageBefore returns the first message that holds a queued message back, or nil. With
// onlyFailed, it skips the messages that are queued too.
func (r *Reader) messageBefore(
	ctx context.Context, d *inboxstore.DeadMessage, onlyFailed bool,
) (*inboxstore.DeadMessage, error) {
	p := inboxstore.ListDeadMessagesParams{Limit: maxBlockers, Filter: inboxstore.Filter{
		Key: d.Key, Topic: d.Topic, Consumer: d.Consumer, State: inboxstore.StateAny,
	}}

	for {
		page, err := operation.ListMessages(ctx, r.store, p)
		for _, other := range page.Messages {
			p.After = other.Number
			if other.Number >= d.Number {
				return nil, err
			}
			if other.Blocking && other.ID != d.ID && (!onlyFailed || other.Error != "") &&
				operation.MessageOrder(&other).IsOrderedWith(operation.MessageOrder(d)) {
				return &other, err
			}
		}
		if err != nil || len(page.Messages) < p.Limit {
			return nil, err
		}
	}
}

// JobBlocker returns the job of the same key for which a job waits: a dead job that holds the key,
// a running job, or else the first unfinished one. Only a runner marks a job as blocked, so a ready
// job can have a blocker too. If the blocker has no tenant, and only waits for another tenant's
// failure or delay, that tenant's job is returned instead.
func (r *Reader) JobBlocker(ctx context.Context, j jobs.Status, now time.Time) (Blocker, error) {
	if j.Key == "" || j.State != jobs.StateReady && j.State != jobs.StateBlocked {
		return Blocker{}, nil
	}
	first, err := r.jobBefore(ctx, j, now, false)
	if first == nil {
		return Blocker{}, err
	}

	isWaiting := first.State == jobs.StateReady || first.State == jobs.StateBlocked
	if isWaiting && passesOn(operation.JobOrder(*first), operation.JobOrder(j)) {
		var holder *jobs.Status
		holder, err = r.jobBefore(ctx, *first, now, true)
		first = cmp.Or(holder, first)
	}
	return Blocker{first.ID, first.Type, operation.JobState(*first, now)}, err
}

// jobBefore returns the job that holds a waiting job back, or nil. With onlyHolders, it skips the
// jobs that neither hold their key nor have failed.
func (r *Reader) jobBefore(
	ctx context.Context, j jobs.Status, now time.Time, onlyHolders bool,
) (*jobs.Status, error) {
	store := r.store
	holds := JobHolds{Store: store}

	for _, f := range []jobs.Filter{
		{State: jobs.StateDead}, {State: jobs.StateRunning}, {Unfinished: true},
	} {
		f.Queue, f.Key = j.Queue, j.Key
		for other, err := range jobs.OperatorOf(store).List(ctx, f) {
			if err == nil && !operation.JobOrder(other).IsOrderedWith(operation.JobOrder(j)) {
				continue
			}
			isBlocker := other.Seq < j.Seq || other.State == jobs.StateRunning
			mustHold := other.State == jobs.StateDead || onlyHolders && other.Error == ""
			if err == nil && isBlocker && mustHold {
				isBlocker, err = holds.HoldsKey(ctx, other, now)
			}
			switch {
			case err != nil:
				return nil, err
			case isBlocker && other.ID != j.ID:
				return &other, nil
			}
			if other.Seq >= j.Seq {
				break
			}
		}
	}
	return nil, nil
}

// JobHolds says which jobs hold their keys. It reads the holds of each queue at most once.
type JobHolds struct {
	Store *parts.Store

	byQueue map[string]map[int64]bool // the seqs of the dead jobs that hold their keys
}

// HoldsKey reports whether later jobs of a job's key must wait for an operator, a retry or a delay.
func (h *JobHolds) HoldsKey(ctx context.Context, j jobs.Status, now time.Time) (bool, error) {
	switch {
	case j.Key == "":
		return false, nil
	case j.State != jobs.StateDead:
		return j.State == jobs.StateReady && j.At.Sub(now) > time.Second, nil
	case h.byQueue[j.Queue] != nil:
		return h.byQueue[j.Queue][j.Seq], nil
	}

	holds, err := h.Store.Jobs.Holds(ctx, j.Queue, math.MaxInt32)
	if err != nil && !handlertx.IsDenied(err) { // the role may still see the jobs
		return false, err
	}
	seqs := map[int64]bool{}
	for _, hold := range holds {
		seqs[hold.Seq] = true
	}
	if h.byQueue == nil {
		h.byQueue = map[string]map[int64]bool{}
	}
	h.byQueue[j.Queue] = seqs
	return seqs[j.Seq], nil
}

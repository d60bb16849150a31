package survey

import (
	"context"
	"math"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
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
	return r.isOrdered(e) && isWaiting && !attemptBegun.MatchString(e.Error)
}

// EventBlocker returns the first unpublished event that precedes a pending event in its key. The
// two can have different topics.
func (r *Reader) EventBlocker(ctx context.Context, e *eventstore.EventStatus) (b Blocker, _ error) {
	if e.State != eventstore.StatePending || !r.isOrdered(e) {
		return b, nil
	}

	// Pending events have no index on keys, so only a page of one event ends the scan early.
	for _, p := range []eventstore.FindEventsParams{
		{State: eventstore.StateDead, Filter: storage.Filter{Key: e.Key}, Limit: maxBlockers},
		{State: eventstore.StatePending, Filter: storage.Filter{Key: e.Key}, Limit: 1},
	} {
		for {
			page, err := r.store.FindEvents(ctx, p)
			if err != nil {
				return b, err
			}
			for _, other := range page.Events {
				isPending := other.State == eventstore.StatePending
				if isPending && other.Seq >= e.Seq {
					return b, nil
				}
				if other.Seq < e.Seq && (other.Blocking || isPending && r.isOrdered(&other)) {
					return Blocker{other.ID, other.TypeName(), operation.EventState(&other)}, nil
				}
			}
			if len(page.Events) < p.Limit {
				break
			}
			p.After = page.End(p.After)
		}
	}
	return b, nil
}

// MessageBlocker returns the first message that a queued message waits for. It prefers one of the
// same topic, because some transports order a key only within each topic.
func (r *Reader) MessageBlocker(
	ctx context.Context, d *inboxstore.DeadMessage,
) (b Blocker, _ error) {
	if !d.Waiting() || d.Error != "" || d.Key == "" {
		return b, nil
	}
	p := inboxstore.ListDeadMessagesParams{Limit: maxBlockers, Filter: inboxstore.Filter{
		Filter: storage.Filter{Key: d.Key}, Consumer: d.Consumer, State: inboxstore.StateAny,
	}}
	page, err := operation.ListMessages(ctx, r.store, p)

	for _, other := range page.Messages {
		if !other.Blocking || other.Number >= d.Number || other.ID == d.ID {
			continue
		}
		found := Blocker{other.ID, other.TypeName(), r.MessageState(&other)}
		if other.Topic == d.Topic {
			return found, err
		}
		if !b.Exists() {
			b = found
		}
	}
	return b, err
}

// JobBlocker returns the job of the same key for which a job waits: a dead job that holds the key,
// a running job, or else the first unfinished one. Only a runner marks a job as blocked, so a ready
// job can have a blocker too.
func (r *Reader) JobBlocker(ctx context.Context, j jobs.Status, now time.Time) (Blocker, error) {
	if j.Key == "" || j.State != jobs.StateReady && j.State != jobs.StateBlocked {
		return Blocker{}, nil
	}
	store := r.store
	holds := JobHolds{Store: store}

	for _, f := range []jobs.Filter{
		{State: jobs.StateDead}, {State: jobs.StateRunning}, {Unfinished: true},
	} {
		f.Queue, f.Key = j.Queue, j.Key
		for other, err := range jobs.OperatorOf(store).List(ctx, f) {
			isBlocker := other.Seq < j.Seq || other.State == jobs.StateRunning
			if err == nil && isBlocker && other.State == jobs.StateDead {
				isBlocker, err = holds.HoldsKey(ctx, other, now)
			}
			switch {
			case err != nil:
				return Blocker{}, err
			case isBlocker && other.ID != j.ID:
				return Blocker{other.ID, other.Type, operation.JobState(other, now)}, nil
			}
			if other.Seq >= j.Seq {
				break
			}
		}
	}
	return Blocker{}, nil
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

package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Topic is the state of a topic's unpublished events.
type Topic struct {
	Name string
	Totals
	NoRelay, Unreachable bool

	outage    eventstore.UnreachableTopic
	firstDead outbox.ID
	deadError string                // of the first dead letter
	deadClass eventstore.ErrorClass // of deadError

	heldByDead BlockedKeys
	// isWaitExplained reports that some events wait for earlier ones, as do all the old events that
	// were examined.
	isWaitExplained bool
}

// Totals sums up some unpublished events, such as those of a topic, a type or a shard.
type Totals struct {
	Pending, Delayed, Dead int
	Held                   int           // the keys whose later events wait
	PendingHolders         int           // see EventCount.Holders
	DeadHolders            int           // the dead letters that hold their keys
	Refused                int           // the keys that a refused event holds
	Refusal                string        // the error of one of those events
	NeedsRelease           string        // see EventCount
	Retrying               bool          // an old event awaits a retry
	Oldest                 time.Duration // of the pending events
	overdue                time.Duration // the longest time since a delayed event was due
	refusedKey             BlockedKeys   // see EventCount
	wasAnswered            bool          // see EventCount
	failing, blocked       BlockedKeys   // see EventCount
}

// Add adds a count to the totals.
func (t *Totals) Add(e EventCount, now time.Time) {
	t.Held += e.Holding
	t.Refused += e.Refused
	t.wasAnswered = t.wasAnswered || e.wasAnswered
	t.failing.add(e.failing)
	t.blocked.add(e.blocked)
	t.Retrying = t.Retrying || e.Retrying
	if t.Refusal == "" && e.Refused > 0 {
		t.Refusal, t.refusedKey = e.Refusal, e.refusedKey
	}
	t.NeedsRelease = cmp.Or(t.NeedsRelease, e.NeedsRelease)
	switch e.State {
	case eventstore.StatePending:
		t.Pending += e.Events
		t.PendingHolders += e.Holders
		t.Oldest = max(t.Oldest, now.Sub(e.Oldest))
	case eventstore.StateDelayed:
		t.Delayed += e.Events
		t.overdue = max(t.overdue, now.Sub(e.Oldest))
	case eventstore.StateDead:
		t.Dead += e.Events
		t.DeadHolders += e.Holders
	}
}

// sumTopics adds up the counts of each topic that has events or is unreachable.
func (s *Survey) sumTopics() (all []Topic) {
	topics := map[string]Topic{}
	for _, u := range s.Unreachable {
		topics[u.Topic] = Topic{Unreachable: true, outage: u}
	}
	for _, e := range s.Events {
		t := topics[e.Topic]
		t.Add(e, s.Now)
		topics[e.Topic] = t
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		t.Name, t.NoRelay = name, s.Relays.Running == 0 && !s.Relays.Unknown
		all = append(all, t)
	}
	return all
}

// readDeadLetters finds out why each topic's first dead letter died, and which events wait.
func (r *Reader) readDeadLetters(ctx context.Context, s *Survey) error {
	if s.OnlyFigures {
		return nil
	}
	held := holders{}
	for i, t := range s.Topics {
		if t.Dead == 0 {
			continue
		}
		first, err := s.Topics[i].findHeldKeys(ctx, r.store, held)
		if err != nil {
			return err
		}
		for _, e := range first {
			s.Topics[i].firstDead, s.Topics[i].deadClass = e.ID, e.ErrorClass
			s.Topics[i].deadError = operation.MessageError(e.TypeName(), e.Error, false)
		}
	}
	return r.explainWaits(ctx, s, held)
}

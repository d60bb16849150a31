package survey

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/census"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// EventCount counts the events of one state, shard, topic and type. Its Holding is the number of
// keys that these events hold.
type EventCount struct {
	eventstore.EventCount
	// Holders counts the events for which Reader.HoldsKey is true. A key can have several.
	Holders int
	Refused int    // the held keys whose event has failed, and is not dead
	Refusal string // the error of one of those events, masked unless it has been cleaned
	// NeedsRelease is the error of an event that only another release's relay can encode, or "".
	// Such an event does not count as refused.
	NeedsRelease string
	// Retrying reports that an old event of the topic awaits a retry, even if it holds no key.
	Retrying bool

	wasAnswered bool        // see the function of that name; it holds for one of the refused events
	refusedKey  BlockedKeys // the one whose event has the error Refusal
	failing     BlockedKeys // the refused keys that a consumer holds while it retries
	blocked     BlockedKeys // the refused keys whose event a consumer has given up on
}

// oneKey returns the single key that an event, message or job holds.
func oneKey(key, tenant string, holder outbox.ID) BlockedKeys {
	return BlockedKeys{count: 1, key: key, tenant: tenant, event: holder}
}

// BlockedKeys counts keys that wait for a consumer or an operator, and names one of them.
type BlockedKeys struct {
	count    int
	key      string
	tenant   string    // of the event
	event    outbox.ID // the event or job that holds that key
	original outbox.ID // the event for which it is an independent consumer's copy, if any
}

func (b *BlockedKeys) add(other BlockedKeys) {
	if b.count == 0 {
		*b = other
	} else {
		b.count += other.count
	}
}

// countEvents counts the events in one state. The limit is as for census.Count.
func (r *Reader) countEvents(
	ctx context.Context, state eventstore.State, limit int,
) ([]EventCount, error) {
	stored, err := r.countStoredEvents(ctx, state, limit)
	if err != nil || state != eventstore.StatePending {
		return eventCounts(stored), err
	}
	return census.Count(ctx, &r.census, "held keys", limit,
		func(ctx context.Context, limit int) ([]EventCount, int, error) {
			counts := eventCounts(stored)
			if err := markRetrying(ctx, r.store, counts); err != nil {
				return nil, 0, err
			}
			read, err := r.countHeldKeys(ctx, counts, limit)
			return counts, read, err
		})
}

func eventCounts(stored []eventstore.EventCount) []EventCount {
	counts := make([]EventCount, len(stored))
	for i, c := range stored {
		counts[i] = EventCount{EventCount: c, Holders: c.Holding}
	}
	return counts
}

// markRetrying sets Retrying. It reads the first pending events, if any have waited for long.
func markRetrying(ctx context.Context, store *parts.Store, counts []EventCount) error {
	if !slices.ContainsFunc(counts, func(c EventCount) bool {
		return time.Since(c.Oldest) > waitTimeout
	}) {
		return nil
	}
	first, err := store.FindEvents(ctx,
		eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 100})
	retrying := map[string]bool{}
	for _, e := range first.Events {
		if operation.AwaitsRetry(&e) && isRefused(&e) && !needsRelease(&e) {
			retrying[e.Topic] = true
		}
	}
	for i := range counts {
		counts[i].Retrying = retrying[counts[i].Topic]
	}
	return err
}

// needsRelease reports whether a relay holds an event because its codec lacks the event's schema.
func needsRelease(e *eventstore.EventStatus) bool {
	return e.ErrorClass == eventstore.ErrorNeedsRelease
}

// isRefused reports whether a pending event has failed, even if its retry is already running.
func isRefused(e *eventstore.EventStatus) bool {
	if e.ErrorClass == eventstore.ErrorBegun {
		return false
	}
	return e.Attempts > 0 || e.Error != "" && e.ErrorClass != eventstore.ErrorWaited
}

// wasAnswered reports whether a failed event is known to have been refused. An outage uses no
// attempt, and a doubtful refusal may use none either.
func wasAnswered(e *eventstore.EventStatus) bool {
	return e.Attempts > 0 || e.ErrorClass == eventstore.ErrorDoubtful
}

// countHeldKeys corrects the counts of pending events. A store counts as holding every ordered
// event that is not due. That includes events that are being published after a crash, of which a
// key can have many, and omits a failed event while its retry is running. This function therefore
// reads the first events, and any further ones that are not due.
func (r *Reader) countHeldKeys(
	ctx context.Context, counts []EventCount, limit int,
) (read int, err error) {
	type group struct {
		shard, version int32
		topic, event   string
	}
	groups, notDue := map[group]*EventCount{}, 0
	for i, c := range counts {
		groups[group{c.Shard, c.Version, c.Topic, c.Type}] = &counts[i]
		notDue += c.Holding
		counts[i].Holding, counts[i].Holders = 0, 0
	}
	if len(counts) == 0 {
		return 0, nil
	}
	held, tenants := map[ordering.Key]bool{}, operation.TenantsOf(r.store)
	p := eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 1000}
	err = operation.EachPage(ctx, r.store, p, func(page []eventstore.EventStatus) (bool, error) {
		for _, e := range page {
			c := groups[group{e.Shard, int32(e.Version), e.Topic, e.Type}]
			if c != nil && needsRelease(&e) {
				c.NeedsRelease = operation.MessageError(e.TypeName(), e.Error, false)
			}
			if c == nil || !r.isOrdered(&e) {
				continue
			}
			if !e.NextAt.IsZero() {
				notDue--
			}
			if !r.HoldsKey(&e) {
				continue
			}

			c.Holders++
			if held[e.Order()] {
				continue
			}
			held[e.Order()] = true
			c.Holding++

			key := oneKey(e.Key, tenants.Of(e.TypeName(), e.Headers), e.ID)
			if isRefused(&e) && !needsRelease(&e) {
				c.Refused++
				c.wasAnswered = c.wasAnswered || wasAnswered(&e)
				c.Refusal = operation.MessageError(e.TypeName(), e.Error, false)
				c.refusedKey = key
			}

			switch e.ErrorClass {
			case eventstore.ErrorHolding:
				c.failing.add(key)
			case eventstore.ErrorBlocked:
				origin, _ := relayed.OriginOf(&e.Message)
				key.original = origin.ID
				c.blocked.add(key)
			}
		}
		read += len(page)
		return notDue > 0 && read < limit, nil
	})
	return read, err
}

package waiting

import (
	"context"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A stored message is lone if the consumer has no other with its key or, if it has no key, with its
// event's id. The messages of one key share the statements that take them and record their results.
// An outage usually leaves lone messages, so those share the statements with other keys instead.
// Whatever a joint call does not settle continues with the statements for one key.

// lone makes the joint calls of one consumer. Each of its methods reports false if the caller must
// use the statements for one key, as it always must if the receiver is nil.
type lone struct {
	owner *Store
	store consumerstore.LoneMessages

	taking, finishing joint[heldKey, loneHold]
	reading           joint[int64, DeadMessage]
	beginning         joint[int64, struct{}]
	resolving         joint[int64, struct{}]
	reservations      joint[consumerstore.ReadAttemptsParams, consumerstore.ReadAttemptsResult]
}

// heldKey identifies a hold and, once that has been read, its message.
type heldKey struct {
	id     outbox.ID
	number int64
}

// loneHold is a hold with its only message.
type loneHold struct {
	Hold
	row DeadMessage
}

func newLone(w *Store, store consumerstore.LoneMessages) *lone {
	if store == nil {
		return nil
	}
	l := &lone{owner: w, store: store}
	l.finishing.spacing, l.resolving.spacing = savingSpacing, savingSpacing
	return l
}

// read returns the lone messages among numbers, with the payloads that fit their share of maxBytes.
func (l *lone) read(
	ctx context.Context, tx any, numbers []int64, maxBytes int,
) ([]DeadMessage, error) {
	maxPayload := l.owner.maxPayload(maxBytes, max(len(numbers), maxLookahead))
	rows, err := l.store.ReadLoneMessages(ctx, tx, numbers, maxPayload)
	l.owner.lists.Ended(err)
	return rows, err
}

// withHolds locks holds, and calls change with those that match and have a lone message.
func (l *lone) withHolds(
	ctx context.Context, keys []heldKey, maxBytes int, matches func(heldKey, Hold) bool,
	change func(tx any, ids []outbox.ID, numbers []int64) error,
) (map[heldKey]loneHold, error) {
	byID, found := map[outbox.ID]heldKey{}, map[heldKey]loneHold{}
	for _, k := range keys {
		byID[k.id] = k
	}
	return found, dbcall.InBriefTx(ctx, l.owner.db, func(tx any) error {
		locked, err := l.store.LockHolds(ctx, tx, l.owner.consumer, slices.Collect(maps.Keys(byID)))
		byHead := map[int64]Hold{}
		for _, h := range locked {
			if matches(byID[h.ID], h) {
				byHead[h.Head] = h
			}
		}
		if err != nil || len(byHead) == 0 {
			return err
		}
		// This statement follows the locks, so it sees every message that was added to the keys.
		rows, err := l.read(ctx, tx, slices.Collect(maps.Keys(byHead)), maxBytes)
		var ids []outbox.ID
		var numbers []int64
		for _, d := range rows {
			h := byHead[d.Number]
			if d.Blocking && d.Consumer == h.Consumer && l.owner.holdOf(&d.Message).ID == h.ID {
				found[byID[h.ID]] = loneHold{h, d}
				ids, numbers = append(ids, h.ID), append(numbers, d.Number)
			}
		}
		if err != nil || len(ids) == 0 {
			return err
		}
		return change(tx, ids, numbers)
	})
}

// take leases a due hold, and returns it as it was before.
func (l *lone) take(ctx context.Context, id outbox.ID) (loneHold, bool) {
	if l == nil {
		return loneHold{}, false
	}
	return l.taking.call(ctx, heldKey{id: id},
		func(ctx context.Context, keys []heldKey) (map[heldKey]loneHold, error) {
			return l.withHolds(ctx, keys, sizing.ReadBytes,
				func(_ heldKey, h Hold) bool { return h.Due },
				func(tx any, ids []outbox.ID, _ []int64) error {
					return l.store.LeaseHolds(ctx, tx, l.owner.consumer, ids, holdLease)
				})
		})
}

// finish deletes a message that needs no further attempt, and its hold. It ignores reservations:
// the key has no parked message, so no command can be waiting for the handler of one.
func (l *lone) finish(ctx context.Context, id outbox.ID, number int64) bool {
	if l == nil {
		return false
	}
	_, ok := l.finishing.call(ctx, heldKey{id, number},
		func(ctx context.Context, keys []heldKey) (map[heldKey]loneHold, error) {
			return l.withHolds(ctx, keys, 0,
				func(k heldKey, h Hold) bool { return h.Head == k.number },
				func(tx any, ids []outbox.ID, numbers []int64) error {
					_, err := l.owner.db.ChangeHeld(ctx, tx, l.owner.deletion(numbers))
					if err != nil {
						return err
					}
					return l.store.DeleteHolds(ctx, tx, l.owner.consumer, ids)
				})
		})
	return ok
}

// readReplay returns a lone message whose replay has been requested.
func (l *lone) readReplay(ctx context.Context, number int64) (DeadMessage, bool) {
	if l == nil {
		return DeadMessage{}, false
	}
	return l.reading.call(ctx, number,
		func(ctx context.Context, numbers []int64) (map[int64]DeadMessage, error) {
			found := map[int64]DeadMessage{}
			return found, dbcall.InBriefTx(ctx, l.owner.db, func(tx any) error {
				rows, err := l.read(ctx, tx, numbers, sizing.ReadBytes)
				for _, d := range rows {
					if d.Consumer == l.owner.consumer && d.Replaying && d.Replays > 0 {
						found[d.Number] = d
					}
				}
				return err
			})
		})
}

// beginReplay takes a requested replay, if text is the mark of a first start.
func (l *lone) beginReplay(ctx context.Context, number int64, text string) bool {
	if l == nil || text != received.FormatReplay(1) {
		return false
	}
	_, ok := l.beginning.call(ctx, number,
		func(ctx context.Context, numbers []int64) (map[int64]struct{}, error) {
			var taken []int64
			err := dbcall.InBriefTx(ctx, l.owner.db, func(tx any) (err error) {
				taken, err = l.store.BeginReplays(ctx, tx, numbers, text)
				return err
			})
			return setOf(taken), err
		})
	return ok
}

// resolve deletes a dead message whose event has been applied.
func (l *lone) resolve(ctx context.Context, number int64) bool {
	if l == nil {
		return false
	}
	_, ok := l.resolving.call(ctx, number,
		func(ctx context.Context, numbers []int64) (map[int64]struct{}, error) {
			return setOf(numbers), l.owner.Resolve(ctx, numbers...)
		})
	return ok
}

// readReservation returns the row that reserves the key of d, which must be the consumer's.
func (l *lone) readReservation(
	ctx context.Context, d *DeadMessage,
) (consumerstore.ReadAttemptsResult, bool) {
	if l == nil {
		return consumerstore.ReadAttemptsResult{}, false
	}
	type results = map[consumerstore.ReadAttemptsParams]consumerstore.ReadAttemptsResult
	return l.reservations.call(ctx, presence.Reservation(d),
		func(ctx context.Context, notices []consumerstore.ReadAttemptsParams) (results, error) {
			var events []outbox.ID
			for _, notice := range notices {
				events = append(events, notice.Event)
			}
			rows, err := l.owner.db.ListAttempts(ctx, notices[0].Consumer, events)
			found := results{}
			for _, notice := range notices {
				found[notice] = rows[notice.Event]
			}
			return found, err
		})
}

func setOf(numbers []int64) map[int64]struct{} {
	set := make(map[int64]struct{}, len(numbers))
	for _, number := range numbers {
		set[number] = struct{}{}
	}
	return set
}

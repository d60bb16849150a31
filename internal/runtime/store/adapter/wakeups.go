package adapter

import (
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// NameWakeups declares that a store calls Enqueued for all of its events, so that handlers which
// enqueue nothing need not ring.
func NameWakeups(bell *storage.Doorbell) { (*doorbell.Bell)(bell).SetPrecise() }

// Enqueued wakes the relay for rows that were written in tx, which is nil if it is unknown. In
// Transact or a handler, the wake-up follows the commit.
func Enqueued(bell *storage.Doorbell, tx any, rows []storage.Row) {
	var events []doorbell.Event // one per shard, since they commit together
	for i := range rows {
		r := &rows[i]
		named := slices.ContainsFunc(events, func(e doorbell.Event) bool {
			return e.Shard == r.Shard
		})
		if !named && (!r.Due.Delayed() || r.Due.Holds) {
			events = append(events, doorbell.Event{Shard: r.Shard, ID: r.ID})
		}
	}
	if len(events) > 0 {
		(*doorbell.Bell)(bell).Wrote(tx, doorbell.Wakeup{Expected: events})
	}
}

// Transact calls transact with f, and then wakes the readers of the events and jobs that f
// enqueued.
func Transact[Tx any](
	bell *storage.Doorbell, f func(Tx) error, transact func(func(Tx) error) error,
) (err error) {
	if recorder := enclosing.RecorderOf(bell); recorder != nil {
		return recorder.RecordTransaction(f)
	}
	writes := (*doorbell.Bell)(bell).Hold()
	defer func() { writes.End(err == nil) }()
	return transact(func(tx Tx) error {
		writes.Watch(tx)
		return f(tx)
	})
}

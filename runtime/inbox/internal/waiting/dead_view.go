package waiting

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// deadViewAge is how long an inbox relies on a DeadView.
	deadViewAge = time.Second
	// renewalAge is when one delivery reads the next view, so that the others need not wait for it.
	renewalAge = deadViewAge * 4 / 5
	// briefViewAge replaces deadViewAge for a timed message, which may arrive just after another
	// replica has parked its correction. A view with many ids costs more, and so lasts longer.
	briefViewAge = 20 * time.Millisecond
	viewAgePerID = 250 * time.Microsecond
	// deadViewSize limits the ids in a DeadView. Beyond it, many deliveries need a search.
	deadViewSize = 1000
)

// DeadView summarises a consumer's dead and waiting messages, so that few deliveries need to search
// them. A view is never modified once it is shared.
type DeadView struct {
	at        time.Time
	ids       map[outbox.ID]bool
	hasDead   bool // some of the messages are not waiting
	hasTimed  bool // some may be corrections; see relayed.IsTimed
	isPartial bool // there may be any other messages

	// Each partial view reads one more page, to learn whether any of the other messages is timed.
	// A consumer whose producers send no corrections then needs no searches.
	scanned   int64 // the number of the last message that was read
	isScanned bool
}

func (v *DeadView) add(d *DeadMessage) {
	v.hasDead = v.hasDead || !d.Waiting()
	v.hasTimed = v.hasTimed || relayed.IsTimed(d.Headers)
	v.isPartial = v.isPartial || len(v.ids) >= deadViewSize
	if !v.isPartial {
		v.ids[d.ID] = true
	}
}

// Has reports whether a message with the id is known to be stored.
func (v *DeadView) Has(id outbox.ID) bool { return v.ids[id] }

// MayHaveDead reports whether any of the messages may be dead, rather than waiting.
func (v *DeadView) MayHaveDead() bool { return v.hasDead || v.isPartial }

// MayCorrect reports whether any of the messages may be a correction of m.
func (v *DeadView) MayCorrect(m *outbox.Message) bool {
	return v.ids[m.ID] || v.isPartial && (v.hasTimed || !v.isScanned || relayed.IsTimed(m.Headers))
}

// isRecentFor reports whether m's delivery can rely on the view, which may be nil.
func (v *DeadView) isRecentFor(m *outbox.Message) bool {
	if v == nil {
		return false
	}
	limit := deadViewAge
	if relayed.IsTimed(m.Headers) {
		limit = max(briefViewAge, viewAgePerID*time.Duration(len(v.ids)))
	}
	return time.Since(v.at) < limit
}

// deadSearch is a process's state for the searches that precede deliveries.
type deadSearch struct {
	views joint[struct{}, struct{}]
	rows  joint[outbox.ID, []DeadMessage]

	renewed atomic.Pointer[DeadView] // the last view that a delivery has begun to renew

	mu    sync.Mutex // held while the fields below are changed
	view  atomic.Pointer[DeadView]
	notes atomic.Int64 // the calls of note
}

// note adds messages that this process has stored. Those of others follow in the next view.
func (s *deadSearch) note(all ...DeadMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes.Add(1)
	var next DeadView
	if last := s.view.Load(); last != nil {
		next = *last
	}
	if !next.isPartial {
		ids := make(map[outbox.ID]bool, len(next.ids))
		maps.Copy(ids, next.ids)
		next.ids = ids
	}
	for n := range all {
		next.add(&all[n])
	}
	s.view.Store(&next)
}

// beginRenewal reports true to the first caller after the view has reached renewalAge.
func (s *deadSearch) beginRenewal(view *DeadView) bool {
	return time.Since(view.at) >= renewalAge && s.renewed.Swap(view) != view
}

// ViewDead returns a view that is recent enough for m or, if none can be read, the last one.
func (w *Store) ViewDead(ctx context.Context, m *outbox.Message) *DeadView {
	if view := w.dead.view.Load(); !view.isRecentFor(m) || w.dead.beginRenewal(view) {
		searchJointly(ctx, &w.dead.views, struct{}{},
			func(ctx context.Context, _ []struct{}) (map[struct{}]struct{}, error) {
				return map[struct{}]struct{}{{}: {}}, w.readDeadView(ctx)
			})
	}
	if last := w.dead.view.Load(); last != nil {
		return last
	}
	return &DeadView{}
}

// readDeadView replaces the view, unless another call has just done so.
func (w *Store) readDeadView(ctx context.Context) error {
	last, notes := w.dead.view.Load(), w.dead.notes.Load()
	if last != nil && time.Since(last.at) < briefViewAge {
		return nil
	}
	view := &DeadView{ids: map[outbox.ID]bool{}}
	err := w.readPage(ctx, view)
	if err == nil && view.isPartial && last != nil {
		view.hasTimed = view.hasTimed || last.hasTimed
		view.scanned = max(view.scanned, last.scanned)
	}
	if err == nil && view.isPartial && !view.hasTimed {
		err = w.readPage(ctx, view)
	}
	if err != nil && !handlertx.IsDenied(err) {
		return err
	}
	w.dead.mu.Lock()
	defer w.dead.mu.Unlock()
	if w.dead.notes.Load() != notes { // the queries may have missed what this process has stored
		view.isPartial, view.hasTimed = true, view.hasTimed || w.dead.view.Load().hasTimed
	}
	view.at = time.Now()
	w.dead.view.Store(view)
	return nil
}

// readPage adds the next messages to a view.
func (w *Store) readPage(ctx context.Context, view *DeadView) error {
	r, err := w.db.ListDeadMessages(ctx, inboxstore.ListDeadMessagesParams{
		Filter: Filter{Consumer: w.consumer, State: inboxstore.StateAny},
		After:  view.scanned, Limit: deadViewSize + 1,
	})
	for n := range r.Messages {
		view.add(&r.Messages[n])
		view.scanned = r.Messages[n].Number
	}
	view.isScanned = len(r.Messages) <= deadViewSize
	return err
}

// withIDs selects the consumer's dead and waiting messages that have one of the ids.
func (w *Store) withIDs(ids ...outbox.ID) Filter {
	return Filter{IDs: ids, Consumer: w.consumer, State: inboxstore.StateAny}
}

// FindStored returns the dead and waiting messages with the given ids. The result has every id.
func (w *Store) FindStored(
	ctx context.Context, ids []outbox.ID,
) (map[outbox.ID][]DeadMessage, error) {
	r, err := w.db.ListDeadMessages(ctx, inboxstore.ListDeadMessagesParams{
		Filter: w.withIDs(ids...), Limit: MaxVersions * len(ids), Payloads: true,
	})
	rows := make(map[outbox.ID][]DeadMessage, len(ids))
	for _, id := range ids {
		rows[id] = nil
	}
	for _, row := range r.Messages {
		rows[row.ID] = append(rows[row.ID], row)
	}
	return rows, err
}

// FindEvent is FindStored for one id. Concurrent calls share a query.
func (w *Store) FindEvent(ctx context.Context, id outbox.ID) (_ []DeadMessage, ok bool) {
	return searchJointly(ctx, &w.dead.rows, id, w.FindStored)
}

// searchJointly calls search through j and, if that fails, by itself.
func searchJointly[K comparable, V any](
	ctx context.Context, j *joint[K, V], key K,
	search func(context.Context, []K) (map[K]V, error),
) (V, bool) {
	if result, ok := j.call(ctx, key, search); ok {
		return result, true
	}
	results, err := dbcall.Within(ctx, dbcall.Timeout/2, search, []K{key})
	return results[key], err == nil
}

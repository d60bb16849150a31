package inbox

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	// deadViewAge is how long an inbox relies on a deadView.
	deadViewAge = time.Second
	// renewalAge is when one delivery reads the next view, so that the others need not wait for it.
	renewalAge = deadViewAge * 4 / 5
	// briefViewAge replaces deadViewAge for a timed message, which may arrive just after another
	// replica has parked its correction. A view with many ids costs more, and so lasts longer.
	briefViewAge = 20 * time.Millisecond
	viewAgePerID = 250 * time.Microsecond
	// deadViewSize limits the ids in a deadView. Beyond it, many deliveries need a search.
	deadViewSize = 1000
)

// deadView summarises a consumer's dead and waiting messages, so that few deliveries need to search
// them. A view is never modified once it is shared.
type deadView struct {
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

func (v *deadView) add(d *DeadMessage) {
	v.hasDead = v.hasDead || !d.Waiting()
	v.hasTimed = v.hasTimed || relayed.IsTimed(&d.Message)
	v.isPartial = v.isPartial || len(v.ids) >= deadViewSize
	if !v.isPartial {
		v.ids[d.ID] = true
	}
}

// mayCorrect reports whether any of the messages may be a correction of m.
func (v *deadView) mayCorrect(m *outbox.Message) bool {
	return v.ids[m.ID] || v.isPartial && (v.hasTimed || !v.isScanned || relayed.IsTimed(m))
}

// isRecentFor reports whether m's delivery can rely on the view, which may be nil.
func (v *deadView) isRecentFor(m *outbox.Message) bool {
	if v == nil {
		return false
	}
	limit := deadViewAge
	if relayed.IsTimed(m) {
		limit = max(briefViewAge, viewAgePerID*time.Duration(len(v.ids)))
	}
	return time.Since(v.at) < limit
}

// deadSearch is a process's state for the searches that precede deliveries.
type deadSearch struct {
	views joint[struct{}, struct{}]
	rows  joint[outbox.ID, []DeadMessage]

	renewed atomic.Pointer[deadView] // the last view that a delivery has begun to renew

	mu    sync.Mutex // held while the fields below are changed
	view  atomic.Pointer[deadView]
	notes atomic.Int64 // the calls of note
}

// note adds messages that this process has stored. Those of others follow in the next view.
func (s *deadSearch) note(all ...DeadMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes.Add(1)
	var next deadView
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
func (s *deadSearch) beginRenewal(view *deadView) bool {
	return time.Since(view.at) >= renewalAge && s.renewed.Swap(view) != view
}

// viewDead returns a view that is recent enough for m or, if none can be read, the last one.
func (i *Inbox[Tx]) viewDead(ctx context.Context, m *outbox.Message) *deadView {
	if view := i.dead.view.Load(); !view.isRecentFor(m) || i.dead.beginRenewal(view) {
		searchJointly(ctx, &i.crowd, &i.dead.views, struct{}{},
			func(ctx context.Context, _ []struct{}) (map[struct{}]struct{}, error) {
				return map[struct{}]struct{}{{}: {}}, i.readDeadView(ctx)
			})
	}
	if last := i.dead.view.Load(); last != nil {
		return last
	}
	return &deadView{}
}

// readDeadView replaces the view, unless another call has just done so.
func (i *Inbox[Tx]) readDeadView(ctx context.Context) error {
	last, notes := i.dead.view.Load(), i.dead.notes.Load()
	if last != nil && time.Since(last.at) < briefViewAge {
		return nil
	}
	view := &deadView{ids: map[outbox.ID]bool{}}
	err := i.readPage(ctx, view)
	if err == nil && view.isPartial && last != nil {
		view.hasTimed = view.hasTimed || last.hasTimed
		view.scanned = max(view.scanned, last.scanned)
	}
	if err == nil && view.isPartial && !view.hasTimed {
		err = i.readPage(ctx, view)
	}
	if err != nil && !isDenied(err) && !errors.Is(err, storage.ErrUnsupported) {
		return err
	}
	i.dead.mu.Lock()
	defer i.dead.mu.Unlock()
	if i.dead.notes.Load() != notes { // the queries may have missed what this process has stored
		view.isPartial, view.hasTimed = true, view.hasTimed || i.dead.view.Load().hasTimed
	}
	view.at = time.Now()
	i.dead.view.Store(view)
	return nil
}

// readPage adds the next messages to a view.
func (i *Inbox[Tx]) readPage(ctx context.Context, view *deadView) error {
	r, err := i.store.ListDeadMessages(ctx, ListDeadMessagesParams{
		Filter: Filter{Consumer: i.consumer, State: StateAny},
		After:  view.scanned, Limit: deadViewSize + 1,
	})
	for n := range r.Messages {
		view.add(&r.Messages[n])
		view.scanned = r.Messages[n].Number
	}
	view.isScanned = len(r.Messages) <= deadViewSize
	return err
}

// findStored returns the dead and waiting messages with the given ids. The result has every id.
func (i *Inbox[Tx]) findStored(
	ctx context.Context, ids []outbox.ID,
) (map[outbox.ID][]DeadMessage, error) {
	r, err := i.store.ListDeadMessages(ctx, ListDeadMessagesParams{
		Filter: Filter{Filter: storage.Filter{IDs: ids}, Consumer: i.consumer, State: StateAny},
		Limit:  maxVersions * len(ids), Payloads: true,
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

// searchJointly calls search through j and, if that fails, by itself. The crowd counts the delivery
// as waiting meanwhile, because slow handlers may have taken all connections.
func searchJointly[K comparable, V any](
	ctx context.Context, c *crowd, j *joint[K, V], key K,
	search func(context.Context, []K) (map[K]V, error),
) (V, bool) {
	defer c.wait(ctx)()
	if result, ok := j.call(ctx, key, search); ok {
		return result, true
	}
	results, err := inTime(ctx, recordTimeout/2, search, []K{key})
	return results[key], err == nil
}

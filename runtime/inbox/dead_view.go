package inbox

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	// deadViewAge is how long an inbox relies on a deadView.
	deadViewAge = time.Second
	// deadViewSize limits the messages in a deadView. A consumer that has more of them searches for
	// every delivery, in one query for concurrent ones.
	deadViewSize = 1000
)

// deadView summarises a consumer's dead and waiting messages, so that few deliveries need to search
// them. A view is never modified once it is shared.
type deadView struct {
	at        time.Time
	ids       map[outbox.ID]bool
	hasDead   bool // some of the messages are not waiting
	isPartial bool // there may be any other messages
}

func (v *deadView) add(d *DeadMessage) {
	v.hasDead = v.hasDead || !d.Waiting()
	if v.isPartial = v.isPartial || len(v.ids) >= deadViewSize; !v.isPartial {
		v.ids[d.ID] = true
	}
}

// deadSearch is a process's state for the searches that precede deliveries.
type deadSearch struct {
	view  atomic.Pointer[deadView]
	views joint[struct{}, *deadView]
	rows  joint[outbox.ID, []DeadMessage]
}

// note adds messages that this process has stored. Those of others follow in the next view.
func (s *deadSearch) note(all ...DeadMessage) {
	for {
		last, next := s.view.Load(), deadView{ids: map[outbox.ID]bool{}}
		if last != nil {
			next.at, next.hasDead, next.isPartial = last.at, last.hasDead, last.isPartial
			maps.Copy(next.ids, last.ids)
		}
		for n := range all {
			next.add(&all[n])
		}
		if s.view.CompareAndSwap(last, &next) {
			return
		}
	}
}

// viewDead returns a recent view or, if none can be read, the last one.
func (i *Inbox[Tx]) viewDead(ctx context.Context) *deadView {
	if last := i.dead.view.Load(); last != nil && time.Since(last.at) < deadViewAge {
		return last
	}
	searchJointly(ctx, &i.crowd, &i.dead.views, struct{}{}, i.readDeadView)
	if last := i.dead.view.Load(); last != nil {
		return last
	}
	return &deadView{}
}

// readDeadView replaces the view, unless a call that began a moment earlier has done so.
func (i *Inbox[Tx]) readDeadView(
	ctx context.Context, _ []struct{},
) (map[struct{}]*deadView, error) {
	last := i.dead.view.Load()
	if last != nil && time.Since(last.at) < deadViewAge {
		return map[struct{}]*deadView{{}: last}, nil
	}
	view := &deadView{at: time.Now(), ids: map[outbox.ID]bool{}}
	r, err := i.store.ListDeadMessages(ctx, ListDeadMessagesParams{
		Filter: Filter{Consumer: i.consumer, State: StateAny}, Limit: deadViewSize + 1,
	})
	if err != nil && !isDenied(err) && !errors.Is(err, storage.ErrUnsupported) {
		return nil, err
	}
	for n := range r.Messages {
		view.add(&r.Messages[n])
	}
	if !i.dead.view.CompareAndSwap(last, view) { // this process has stored a message meanwhile
		view.isPartial = true
		i.dead.view.Store(view)
	}
	return map[struct{}]*deadView{{}: view}, nil
}

// findStored returns the dead and waiting messages with an id, and whether they could be read.
func (i *Inbox[Tx]) findStored(ctx context.Context, id outbox.ID) ([]DeadMessage, bool) {
	return searchJointly(ctx, &i.crowd, &i.dead.rows, id,
		func(ctx context.Context, ids []outbox.ID) (map[outbox.ID][]DeadMessage, error) {
			r, err := i.store.ListDeadMessages(ctx, ListDeadMessagesParams{
				Filter: Filter{
					Filter: storage.Filter{IDs: ids}, Consumer: i.consumer, State: StateAny,
				},
				Limit: maxVersions * len(ids), Payloads: true,
			})
			rows := make(map[outbox.ID][]DeadMessage, len(ids))
			for _, id := range ids {
				rows[id] = nil
			}
			for _, row := range r.Messages {
				rows[row.ID] = append(rows[row.ID], row)
			}
			return rows, err
		})
}

// searchJointly calls search through j and, if that fails, by itself. The crowd counts the delivery
// as waiting meanwhile, because slow handlers may have taken all connections.
func searchJointly[K comparable, V any](
	ctx context.Context, c *crowd, j *joint[K, V], key K,
	search func(context.Context, []K) (map[K]V, error),
) (V, bool) {
	o := &occupant{ctx: ctx, queue: &c.deliveries}
	if c.enter(o) {
		defer c.leave(o, false)
	}
	if result, ok := j.call(ctx, key, search); ok {
		return result, true
	}
	results, err := inTime(ctx, recordTimeout/2, search, []K{key})
	return results[key], err == nil
}

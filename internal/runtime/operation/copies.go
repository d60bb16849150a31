package operation

import (
	"cmp"
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The copies for independent consumers have their own ids and keys. An operator knows those of the
// event, so a selection by id or key includes the copies.

// copySample is how many events are examined to learn which consumers have copies.
const copySample = 10_000

// withCopies returns filters that together select the events of f and their copies. No event
// matches more than one of them.
func withCopies(
	ctx context.Context, o *parts.Store, state eventstore.State, f storage.Filter,
) ([]storage.Filter, error) {
	if f.Key == "" && len(f.IDs) == 0 ||
		state != eventstore.StatePending && state != eventstore.StateDead {
		return []storage.Filter{f}, nil
	}
	consumers, err := consumersWithCopies(ctx, o, state)
	ids := slices.Clip(f.IDs)
	for _, consumer := range consumers {
		for _, id := range f.IDs {
			ids = append(ids, relayed.CopyID(id, consumer))
		}
	}
	f.IDs = ids
	all := []storage.Filter{f}
	for _, consumer := range consumers {
		if f.Key != "" {
			copies := f
			copies.Key = relayed.CopyKey(f.Key, consumer)
			all = append(all, copies)
		}
	}
	return all, err
}

// consumersWithCopies returns the consumers that may have copies in a state. It asks the database,
// because a consumer that has been removed can still have some.
func consumersWithCopies(
	ctx context.Context, o *parts.Store, state eventstore.State,
) (names []string, _ error) {
	if o.Inbox == nil {
		return nil, nil
	}
	r, err := o.CountEvents(ctx, eventstore.CountEventsParams{State: state, Limit: copySample})
	counted := 0
	for _, c := range r.Counts {
		counted += c.Events
		if consumer, isCopy := relayed.CopyConsumer(c.Topic); isCopy {
			names = append(names, consumer)
		}
	}
	if counted >= copySample {
		for _, c := range declared.Consumers(o) {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// findAny returns a page of the events that match any of the filters, which replace p.Filter.
func findAny(
	ctx context.Context, o *parts.Store, p eventstore.FindEventsParams, filters []storage.Filter,
) (page eventstore.FindEventsResult, _ error) {
	for _, p.Filter = range filters {
		r, err := FindPage(ctx, o, p)
		if err != nil || len(filters) == 1 {
			return r, err
		}
		page.Events = append(page.Events, r.Events...)
	}
	slices.SortFunc(page.Events, func(a, b eventstore.EventStatus) int {
		if p.State == eventstore.StatePending {
			return cmp.Compare(a.Seq, b.Seq)
		}
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Seq, b.Seq))
	})
	page.Events = page.Events[:min(len(page.Events), p.Limit)]
	return page, nil
}

// Count returns the number of events in a state that match a filter, including their copies.
func Count(
	ctx context.Context, o *parts.Store, state eventstore.State, f storage.Filter,
) (n int, _ error) {
	filters, err := withCopies(ctx, o, state, f)
	if err != nil {
		return 0, err
	}
	for _, f := range filters {
		r, err := o.CountEvents(ctx, eventstore.CountEventsParams{State: state, Filter: f})
		if err != nil {
			return 0, err
		}
		for _, group := range r.Counts {
			n += group.Events
		}
	}
	return n, nil
}

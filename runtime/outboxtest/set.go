package outboxtest

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// DeliverSet delivers messages in order, in as few sets as the consumer allows, and returns their
// results. The later messages of a failed one's key are not applied, and get inbox.ErrHeld.
func DeliverSet(
	ctx context.Context, h inbox.Handler, messages ...*outbox.Message,
) []inbox.Result {
	results := make([]inbox.Result, len(messages))
	var pending []int
	for n := range messages {
		pending, results[n].Err = append(pending, n), inbox.ErrHeld
	}
	for len(pending) > 0 {
		run := inbox.HandleRun(ctx,
			func(yield func(func(context.Context) (inbox.Outcome, error)) bool) {
				for _, n := range pending {
					if !yield(func(ctx context.Context) (inbox.Outcome, error) {
						return h.Handle(ctx, messages[n])
					}) {
						return
					}
				}
			})
		for n, r := range run {
			results[pending[n]] = r
		}
		last := pending[len(run)-1]
		pending = pending[len(run):]
		if key := messages[last].Key; key != "" && results[last].Err != nil {
			pending = slices.DeleteFunc(pending, func(n int) bool { return messages[n].Key == key })
		}
	}
	return results
}

// TestSet checks that a set handler has the same effects on Consumer.Set whether it receives the
// events together or one at a time. It detects, for example, an UPDATE that applies only one event
// to each row. It calls open twice; each call must use a fresh database and equal events, and
// Effects must omit generated ids and times. Use TestConsumer as well.
func TestSet[Tx any](t testing.TB, open func() Consumer[Tx]) {
	t.Helper()
	singly, together := open(), open()
	if len(together.Set) < 2 || together.Inbox.Config().Set < len(together.Set) {
		t.Fatalf("outboxtest: Consumer.Set has %d messages; give it from 2 to the consumer's "+
			"set size, which is %d", len(together.Set), together.Inbox.Config().Set)
	}
	defer enclosing.Watch(parts.Of(together.Store).Instance, t.Log)()
	singleCauses, setCauses := singly.watchCauses(t), together.watchCauses(t)
	for _, m := range singly.Set {
		if outcome, err := singly.Inbox.Handle(t.Context(), m); outcome != inbox.OutcomeApplied {
			t.Fatalf(notApplied, outcome, err)
		}
	}
	var failure error // which bisection would hide
	together.Inbox.Intercept(func(next inbox.Route[Tx]) inbox.Route[Tx] {
		return func(ctx context.Context, tx Tx, m *outbox.Message) error {
			err := next(ctx, tx, m)
			if err != nil {
				failure = err
			}
			return err
		}
	})
	for _, r := range DeliverSet(t.Context(), together.Inbox, together.Set...) {
		if r.Outcome != inbox.OutcomeApplied {
			t.Fatalf(notApplied, r.Outcome, r.Err)
		}
	}
	if failure != nil {
		t.Fatalf("the handler applied the events singly, but failed on their set: %v", failure)
	}
	got, want := together.look(t), singly.look(t)
	if !reflect.DeepEqual(got.effects, want.effects) {
		t.Fatalf("the set left effects %+v, but single events left %+v: does a statement apply "+
			"only one event to each row?", got.effects, want.effects)
	}
	if got.pending != want.pending || !slices.Equal(setCauses(), singleCauses()) {
		t.Fatalf("the set left %d pending events, and its messages caused %v, but single events "+
			"left %d and caused %v: emit with tx.For and each event's own message",
			got.pending, setCauses(), want.pending, singleCauses())
	}
}

// watchCauses returns a function that reports how many events each message of c.Set has caused.
func (c Consumer[Tx]) watchCauses(t testing.TB) func() []int {
	causes := map[outbox.ID]outbox.ID{}
	c.Inbox.Intercept(func(next inbox.Route[Tx]) inbox.Route[Tx] {
		return func(ctx context.Context, tx Tx, m *outbox.Message) error {
			err := next(ctx, tx, m)
			if err == nil {
				for _, e := range listEnqueued(t, c.Store, tx) {
					causes[e.ID] = e.CausationID
				}
			}
			return err
		}
	})
	return func() []int {
		counts := make([]int, len(c.Set))
		for n, m := range c.Set {
			for _, cause := range causes {
				if cause == m.ID {
					counts[n]++
				}
			}
		}
		return counts
	}
}

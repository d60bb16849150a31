package operate

import (
	"cmp"
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func runDeadReplay(ctx context.Context, c *call) error {
	return c.changeDead(ctx, "replayed",
		func(ctx context.Context, at []storage.Position) (int, error) {
			r, err := c.Store.ReplayDeadLetters(ctx,
				storage.ReplayDeadLettersParams{At: at})
			return r.Replayed, err
		})
}

func runDeadDiscard(ctx context.Context, c *call) error {
	return c.changeDead(ctx, "discarded",
		func(ctx context.Context, at []storage.Position) (int, error) {
			r, err := c.Store.DiscardDeadLetters(ctx,
				storage.DiscardDeadLettersParams{At: at})
			return r.Discarded, err
		})
}

// changeDead changes the dead letters that the flags select.
func (c *call) changeDead(
	ctx context.Context, done string,
	apply func(context.Context, []storage.Position) (int, error),
) error {
	s, w := c.selectionFlags(), c.writingFlags()
	f, err := c.selectedToChange(ctx, s)
	if err != nil {
		return err
	}
	selectAll := func(ctx context.Context) (at []storage.Position, err error) {
		err = c.eachEvent(ctx, storage.StateDead, f,
			func(e *storage.EventStatus) { at = append(at, e.Position) })
		// The store lists them by time of death, which is not always the order of their key.
		slices.SortFunc(at, func(a, b storage.Position) int { return cmp.Compare(a.Seq, b.Seq) })
		return at, err
	}
	return c.carryOut(ctx, w, f.String(), change{
		one: "dead letter", many: "dead letters", done: done,
		count: c.counter(storage.StateDead, f), next: inBatches(selectAll, apply),
	})
}

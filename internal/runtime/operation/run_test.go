package operation

import (
	"context"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// batchesOf returns the batches in which a change with a limit of two visits rows of these events.
func batchesOf(t *testing.T, lastFirst bool, events ...byte) string {
	var rows []Row
	for n, event := range events {
		at := storage.Position{Seq: int64(n + 1), Event: outbox.ID{event}}
		rows = append(rows, Row{Position: at, lastFirst: lastFirst})
	}
	var batches [][]int64
	c := Change{Apply: func(_ context.Context, _ *parts.Store, batch []Row) (int, error) {
		batches = append(batches, column(batch, number))
		return len(batch), nil
	}}
	next, _ := c.Step(nil, func(context.Context) ([]Row, error) { return rows, nil })
	for more := true; more; {
		var err error
		if _, more, err = next(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprint(batches)
}

func TestABatchHoldsAllVersionsOfAnEvent(t *testing.T) {
	got := batchesOf(t, false, 'a', 'b', 'c', 'b', 'd', 'e', 'f')
	if want := "[[1 2 3 4] [5 6] [7]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestJobsAreCancelledFromTheLastToTheFirst(t *testing.T) {
	if got, want := batchesOf(t, true, 'a', 'b', 'c'), "[[3 2] [1]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyADiscardSplitsALargeKey(t *testing.T) {
	for _, c := range []struct{ first, second, limit, want int }{
		{3, 3, 1, 3},
		{3, 3, 3, 3},
		{3, 3, 4, 6},
		{BatchSize - 1, BatchSize, BatchSize, 2*BatchSize - 1},
		{3 * BatchSize, 1, 1, 3 * BatchSize},
	} {
		rows := make([]Row, c.first+c.second)
		for n := range rows {
			rows[n].Event = outbox.ID{byte(n), byte(n >> 8)}
			rows[n].key.key = fmt.Sprint(n < c.first)
		}
		if got := wholeUnits(rows, c.limit); got != c.want {
			t.Errorf("%+v: got a batch of %d", c, got)
		}
		for n := range rows {
			rows[n].isDiscarded = true
		}
		if got := wholeUnits(rows, c.limit); got != min(c.want, 2*BatchSize) {
			t.Errorf("%+v: got a batch of %d to discard", c, got)
		}
	}
}

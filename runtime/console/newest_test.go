package console

import (
	"sort"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func TestTailFindsTheLastRowsInFewReads(t *testing.T) {
	for _, c := range []struct {
		rows, ties        int // consecutive rows with the same time
		byTime, storeUses bool
	}{
		{0, 1, true, true}, {probeSize, 1, false, false}, {1e6, 1, false, false},
		{1e6, 1, true, true}, {1e6, 5000, true, true}, {1e6, 1e6, true, true},
		{1e6, 3, true, false},
	} {
		row := func(i int) record {
			return record{Seq: int64(7*i + 1), At: time.Unix(int64(i/c.ties), 0)}
		}
		for _, end := range []int{c.rows, c.rows / 3, min(c.rows, 5)} {
			reads, search := 0, tail{want: pageSize, byTime: c.byTime}
			if end < c.rows {
				search.end = row(end).position()
			}
			search.read = func(after eventstore.PageEnd) (rows []record, _ error) {
				i := sort.Search(c.rows, func(i int) bool {
					if c.storeUses && !row(i).At.Equal(after.At) {
						return row(i).At.After(after.At)
					}
					return row(i).Seq > after.Seq
				})
				for reads++; i < c.rows && len(rows) < probeSize; i++ {
					rows = append(rows, row(i))
				}
				return rows, nil
			}
			got, _ := search.find()
			if len(got) != min(end, pageSize) || reads > 70 {
				t.Errorf("%+v, end %d: got %d rows in %d reads", c, end, len(got), reads)
			}
			for i, v := range got {
				if want := row(end - 1 - i).Seq; v.Seq != want {
					t.Fatalf("%+v, end %d: row %d has seq %d, want %d", c, end, i, v.Seq, want)
				}
			}
		}
	}
}

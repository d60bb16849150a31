package autoinc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// table is an outbox in which the event at seq belongs to the transaction owner[seq].
type table struct {
	owner              []int
	committed, aborted [10]bool
	keys, examined     int64
	now                time.Time
}

func (t *table) key(seq int64) string { return fmt.Sprint(seq % t.keys) }

func (t *table) list(after, upTo, limit int64, dirty bool) (seqs []int64) {
	for seq := after + 1; seq <= upTo && int64(len(seqs)) < limit; seq++ {
		if t.examined++; t.committed[t.owner[seq]] || dirty && !t.aborted[t.owner[seq]] {
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

func (t *table) find(seqs []int64, dirty bool) (found []int64) {
	for _, seq := range seqs {
		found = append(found, t.list(seq-1, seq, 1, dirty)...)
	}
	return found
}

func (t *table) source() Source {
	return Source{
		Now: func() time.Time { return t.now },
		Highest: func(context.Context, int64) (int64, error) {
			return int64(len(t.owner) - 1), nil
		},
		Committed: func(_ context.Context, after, upTo, limit int64) ([]int64, error) {
			return t.list(after, upTo, limit, false), nil
		},
		Dirty: func(_ context.Context, after, upTo, n int64, seqs []int64) (_, _ []int64, _ error) {
			return t.list(after, upTo, n, true), t.find(seqs, true), nil
		},
		DirtyRows: func(_ context.Context, after, upTo, limit int64) (rows []Row, _ error) {
			for _, seq := range t.list(after, upTo, limit, true) {
				rows = append(rows, Row{seq, t.key(seq)})
			}
			return rows, nil
		},
		Late: func(_ context.Context, seqs []int64) (_, _ []int64, _ error) {
			return t.find(seqs, false), nil, nil
		},
	}
}

func TestWatermarkPassesLargeTransactionsAndReportsEveryCommit(t *testing.T) {
	const size = 18_000
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		db := &table{owner: make([]int, size+1), keys: []int64{3, size}[seed%2], now: time.Now()}
		for seq := range db.owner { // 0 has committed, and 1 and 2 are large
			db.owner[seq] = seq % 3
		}
		first := [10]int64{1: 1, 2: 2}
		for tx := 3; tx < 10; tx++ {
			first[tx] = int64(tx*1700 + random.IntN(1700))
			db.owner[first[tx]] = tx
		}
		db.committed[0] = true
		var r eventstore.WatermarkResult
		call := func(pause time.Duration, key string) {
			db.now, db.examined = db.now.Add(pause), 0
			read := &eventstore.ReadResult{Items: []eventstore.Item{{Key: key}}}
			r, _ = db.source().
				Watermark(t.Context(), eventstore.WatermarkParams{State: r.State, Read: read})
		}
		for range 4 {
			call(time.Second, "other")
		}
		if call(0, "other"); r.Seq != size || db.examined > maxOpen+samples {
			t.Fatalf("got watermark %d after examining %d rows", r.Seq, db.examined)
		}
		for _, tx := range random.Perm(9) {
			tx++
			switch db.committed[tx] = true; random.IntN(3) {
			case 0:
				call(0, db.key(first[tx])) // a successor was read
			case 1:
				call(time.Second, "other")
			case 2:
				db.committed[tx], db.aborted[tx] = false, true
				call(time.Second, "other")
			}
			if r.Late != db.committed[tx] || r.Late && r.LateAfter != first[tx]-1 {
				t.Fatalf("seed %d, seq %d: late %t after %d", seed, first[tx], r.Late, r.LateAfter)
			}
		}
		if w := r.State.(watermark); len(w.open)+len(w.bulk.rows) > 0 {
			t.Errorf("seed %d: events of ended transactions are still remembered", seed)
		}
	}
}

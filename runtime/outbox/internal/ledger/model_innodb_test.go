package ledger

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/autoinc"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"pgregory.net/rapid"
)

// TestLedgerStalledInserts checks the watermark under InnoDB's rules: a seq is issued before its
// row exists, for any length of time, and the relay cannot see other sessions.
func TestLedgerStalledInserts(t *testing.T) {
	setFlag(t, "rapid.checks", "100", tier.Size("600", "3000"))
	setFlag(t, "rapid.steps", "30", "80")
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t)
		m.innodb = true
		cycle := func(t *rapid.T) {
			m.now = m.now.Add(time.Duration(rapid.IntRange(0, 5).Draw(t, "time")) * time.Second / 5)
			for range rapid.IntRange(1, 12).Draw(t, "steps") {
				m.step()
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"begin": m.begin, "begin 2": m.begin, "enqueue": m.enqueue, "write row": m.writeRow,
			"commit":   func(t *rapid.T) { m.end(t, true) },
			"rollback": func(t *rapid.T) { m.end(t, false) },
			"cycle":    cycle, "cycle 2": cycle, "cycle 3": cycle, "work": m.work,
		})
		m.finishEverything(t)
	})
}

// writeRow lets a transaction's running INSERT write its row.
func (m *model) writeRow(t *rapid.T) { m.endInsert(m.pick(t)) }

func (m *model) endInsert(xid uint64) {
	for _, r := range m.rows {
		if r.xid == xid && !r.written {
			r.written, r.slow = true, m.now.Sub(r.issued) >= autoinc.SlowInsert
		}
	}
}

// seqs runs a query, before which a transaction may commit.
func (m *model) seqs(filter func(*modelRow) bool) (seqs []int64) {
	if len(m.open) > 0 && rapid.IntRange(0, 9).Draw(m.t, "commit between queries") == 9 {
		m.end(m.t, true)
	}
	for _, r := range m.rows {
		if filter(r) {
			seqs = append(seqs, r.Seq)
		}
	}
	return seqs
}

func (m *model) innodbSource() autoinc.Source {
	return autoinc.Source{
		Now: func() time.Time { return m.now },
		Highest: func(context.Context, int64) (int64, error) {
			return slices.Max(append(m.seqs(func(r *modelRow) bool { return r.committed }), 0)), nil
		},
		Committed: func(_ context.Context, after, upTo, _ int64) ([]int64, error) {
			return m.seqs(func(r *modelRow) bool {
				return r.committed && after < r.Seq && r.Seq <= upTo
			}), nil
		},
		Dirty: func(_ context.Context, after, to, _ int64, open []int64) (_, _ []int64, _ error) {
			inRange := func(r *modelRow) bool { return r.written && after < r.Seq && r.Seq <= to }
			listed := func(r *modelRow) bool { return slices.Contains(open, r.Seq) }
			return m.seqs(inRange), m.seqs(listed), nil
		},
		Late: func(_ context.Context, open []int64) (committed, slow []int64, _ error) {
			committed = m.seqs(func(r *modelRow) bool {
				if r.committed && r.slow {
					slow = append(slow, r.Seq)
				}
				return r.committed && slices.Contains(open, r.Seq)
			})
			return committed, slow, nil
		},
	}
}

package mysql

import (
	"context"
	"database/sql"
	"math"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/autoinc"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// EndOfOutbox needs no query, since the watermark limits the relay's position.
func (s *engine) EndOfOutbox(context.Context) (int64, error) { return math.MaxInt64, nil }

func (s *engine) ReadDurable(
	ctx context.Context, read func(portable.Queries) (found bool, _ error),
) error {
	return s.server.WithConn(ctx, func(conn *sql.Conn) error {
		db := s.queriesOn(conn)
		found, err := read(db)
		if err != nil || !found || !s.flushes.Load() {
			return err
		}
		return db.FlushLog(ctx)
	})
}

// FindOldestDue implements eventstore.DueFinder. Its dirty read includes events that may yet
// commit.
func (s *engine) FindOldestDue(
	ctx context.Context, _ eventstore.FindOldestDueParams,
) (result eventstore.FindOldestDueResult, err error) {
	err = s.server.ReadDirty(ctx, func(conn innodb.Querier) error {
		r, err := s.queriesOn(conn).FindOldestDue(ctx)
		result.Retry, result.Delayed = r.Retry, r.DelayedEvent
		return err
	})
	return result, s.failed("outbox: find the oldest due events", err)
}

// Watermark implements eventstore.Relay.
func (s *engine) Watermark(
	ctx context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	if p.State == nil {
		// The watermark of an empty outbox would otherwise stay at 0, and every read would pass
		// over the deleted rows that an old snapshot keeps. A failure costs only that time.
		issued, _ := s.server.LastSeq(ctx)
		p.Seen = max(p.Seen, issued)
	}
	result, err := autoinc.Source{
		Highest: func(ctx context.Context, after int64) (int64, error) {
			return s.onPrimary(ctx, (*operations).HighestSeq, after)
		},
		Committed: func(ctx context.Context, after, upTo, limit int64) ([]int64, error) {
			return s.onPrimary(ctx, (*operations).ListSeqs, seqRange(after, upTo, limit))
		},
		Dirty: s.listDirty, DirtyRows: s.listDirtyRows, Late: s.listLate, Now: time.Now,
	}.Watermark(ctx, p)
	return result, s.failed("outbox: find late commits", err)
}

// onPrimary runs a query that a former primary must not answer.
func (s *engine) onPrimary[P, R any](
	ctx context.Context, statement func(*operations, context.Context, P) (R, error), params P,
) (result R, err error) {
	err = s.server.WithConn(ctx, func(conn *sql.Conn) (err error) {
		result, err = statement(s.queriesOn(conn), ctx, params)
		return err
	})
	return result, err
}

func seqRange(after, upTo, limit int64) queries.ListSeqsParams {
	return queries.ListSeqsParams{After: after, UpTo: upTo, Count: limit}
}

func (s *engine) listDirtyRows(
	ctx context.Context, after, upTo, limit int64,
) (found []autoinc.Row, err error) {
	err = s.server.ReadDirty(ctx, func(conn innodb.Querier) error {
		rows, err := s.queriesOn(conn).
			ListSeqKeys(ctx, seqRange(after, upTo, limit))
		for _, r := range rows {
			found = append(found, autoinc.Row{Seq: r.Seq, Key: r.Key})
		}
		return err
	})
	return found, err
}

func (s *engine) listDirty(
	ctx context.Context, after, upTo, limit int64, seqs []int64,
) (inRange, found []int64, err error) {
	err = s.server.ReadDirty(ctx, func(conn innodb.Querier) (err error) {
		db := s.queriesOn(conn)
		inRange, err = db.ListSeqs(ctx, seqRange(after, upTo, limit))
		if err == nil && len(seqs) > 0 {
			found, err = db.FindSeqs(ctx, seqs)
		}
		return err
	})
	return inRange, found, err
}

func (s *engine) listLate(ctx context.Context, seqs []int64) (committed, slow []int64, _ error) {
	rows, err := s.onPrimary(ctx, (*operations).FindLateSeqs, seqs)
	for _, r := range rows {
		if r.Reported == 1 {
			slow = append(slow, r.Seq)
		} else {
			committed = append(committed, r.Seq)
		}
	}
	return committed, slow, err
}

func (s *engine) ReconcileRows(
	ctx context.Context, p reconcilestore.Page,
) ([]reconcilestore.Row, error) {
	from := p.After.Since
	if from == nil {
		from = p.From.Unix()
	}

	rows, err := s.pool.QueryContext(ctx, p.Query, from, p.To.Unix()+1, from, p.After.Key, p.Limit)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	return sqlstore.ScanPage(rows)
}

package pgxtx

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// RunJob implements jobstore.DB.Handle.
func (p *Pool) RunJob(
	ctx context.Context, h jobstore.Handler, statements *queries.Statements,
	in func(pgx.Tx) jobstore.Statements,
) error {
	return p.runner.RunJob(ctx, h, handlertx.Job[*tx]{
		Before: func(t *tx) error {
			t.eager = t.Strict() || !p.pipelines
			t.last = handlertx.MustChange(statements.CompleteJob(query.CompleteJobParams{}).Text)
			own := t.own()
			return t.sql.Pin(ctx, h, in(own), func(sql string) error {
				_, err := own.Exec(ctx, sql)
				return err
			})
		},
		Handle: func(t *tx) any { return t.lend() },
		Statements: func(t *tx) jobstore.Statements {
			return completing{in(t.own()), t, statements}
		},
	})
}

// completing sends a job's completion together with COMMIT.
type completing struct {
	jobstore.Statements
	t   *tx
	sql *queries.Statements
}

// Complete commits if it deletes the job. Otherwise it leaves the transaction as it was, since the
// job may only have had its retention extended.
func (c completing) Complete(ctx context.Context, job jobstore.Ref) (bool, error) {
	t := c.t
	if !t.pool.prepares && t.begun { // pgx may parse a whole batch before running it
		if err := t.flush(ctx); err != nil {
			return false, err
		}
	}
	unchanged := false
	t.add(handlertx.Save)
	args := c.sql.CompleteJob(query.CompleteJobParams{Seq: job.Seq, Fence: job.Fence}).Args
	t.add(t.last, args...).Fn = func(results pgx.BatchResults) error {
		_, err := results.Exec()
		unchanged = handlertx.IsUnchanged(err)
		return err
	}
	if err := t.Commit(ctx); !unchanged {
		return err == nil, err
	}
	t.err = nil
	_, err := t.conn.Exec(ctx, handlertx.Undo)
	return false, err
}

package pgxtx

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// RunJob implements jobstore.DB.Handle. Complete is the statement that usually ends a job. It takes
// the job's sequence number and fence.
func (p *Pool) RunJob(
	ctx context.Context, h jobstore.Handler, complete string, in func(pgx.Tx) jobstore.Statements,
) error {
	return p.runner.RunJob(ctx, h, handlertx.Job[*tx]{
		Before: func(t *tx) error {
			t.eager = t.Strict() || !p.pipelines
			t.last = handlertx.MustChange(complete)
			own := t.own()
			return t.sql.Pin(ctx, h, in(own), func(sql string) error {
				_, err := own.Exec(ctx, sql)
				return err
			})
		},
		Handle:     func(t *tx) any { return t.lend() },
		Statements: func(t *tx) jobstore.Statements { return completing{in(t.own()), t} },
	})
}

// completing sends a job's completion together with COMMIT.
type completing struct {
	jobstore.Statements
	t *tx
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
	t.add(t.last, job.Seq, job.Fence).Fn = func(results pgx.BatchResults) error {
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

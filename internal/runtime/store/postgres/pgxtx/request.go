package pgxtx

import (
	"context"
	"math"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// request is an endpoint's transaction. Its statements travel with BEGIN and COMMIT.
type request struct {
	*tx
	keys   *queries.Statements
	params keystore.ClaimParams
	claim  keystore.Claim
	unread bool // the key may exist, and has not been read
}

// ClaimKey implements idempotency.Store.ClaimKey.
func (p *Pool) ClaimKey(
	ctx context.Context, c keystore.ClaimParams, keys *queries.Statements,
) error {
	var r request
	c.Options.Owner = handlertx.Endpoints
	return p.runner.Run(ctx, c.Options, handlertx.Work[*tx]{
		Before: func(t *tx) error {
			r = request{tx: t, keys: keys, params: c}
			t.eager = true
			t.last = r.insertStatement(keystore.Record{}).Text
			r.lock(!t.Strict())
			return nil
		},
		Handle: func(*tx) error { return r.run(ctx) },
	})
}

// lock queues the statements that try the key's lock, and then read or probe its row.
func (r *request) lock(read bool) {
	c, id := &r.claim, r.params.ID
	idle := strconv.FormatInt(min(r.params.Idle.Milliseconds(), math.MaxInt32), 10)
	r.addStatement(r.keys.LockKey(queries.LockKeyParams{ID: id, IdleMs: idle})).
		QueryRow(func(row pgx.Row) error { return row.Scan(&c.Locked, nil, nil, nil) })
	if read {
		r.addStatement(r.keys.ReadKey(id)).Query(func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, []any{&c.Fingerprint, &c.Response, &c.Live},
				func() error { return nil })
			return err
		})
	} else {
		r.add(handlertx.Save)
		r.addStatement(r.keys.ProbeKey(id)).
			Exec(func(t pgconn.CommandTag) error { r.unread = t.RowsAffected() == 0; return nil })
		r.queue(handlertx.Undo, handlertx.Release)
	}
	r.add(queries.RestoreKeyPlanner)
}

func (r *request) run(ctx context.Context) error {
	late := r.Strict() && !r.claim.Locked
	if r.unread {
		r.lock(true)
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	// A lock that was obtained only at a later try is newer than the snapshot. The request starts
	// again, since its duplicates may have given way to it.
	if late && !r.claim.Live && (r.claim.Locked || !r.unread) {
		return handlertx.ErrConflict
	}
	lent := r.lend()
	r.claim.Tx, lent.refusal = lent, r.params.ErrTxEnded
	r.claim.Undo = func() error { return r.Undo(ctx) }
	r.claim.DeleteExpired = func() error {
		r.addStatement(r.keys.DeleteExpiredKey(r.params.ID))
		return r.flush(ctx)
	}
	r.claim.Insert = func(record keystore.Record) (bool, error) { return r.insert(ctx, record) }
	return r.params.Run(r.claim)
}

// insert stores the key and commits.
func (r *request) insert(ctx context.Context, record keystore.Record) (bool, error) {
	err := r.Leave(ctx, 0)
	if err == nil && !r.pool.prepares { // pgx may parse a whole batch before running it
		err = r.flush(ctx)
	}
	if err != nil {
		return false, err
	}
	exists := false
	r.addStatement(r.insertStatement(record)).Fn = func(results pgx.BatchResults) error {
		_, err := results.Exec()
		exists = err != nil && handlertx.IsDuplicate(err)
		return err
	}
	if err := r.Commit(ctx); !exists {
		return err == nil, err
	}
	return false, nil
}

func (r *request) insertStatement(record keystore.Record) query.Statement {
	return r.keys.InsertKey(query.InsertKeyParams{
		ID: r.params.ID, Endpoint: r.params.Endpoint, TtlUs: r.params.TTL.Microseconds(),
		Fingerprint: record.Fingerprint, Response: record.Response,
	})
}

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
	own    keyRow
	copy   *keystore.Record // to be inserted under the shared id
}

// keyRow has the results of request.lock.
type keyRow struct {
	keystore.Record
	id     []byte
	locked bool
	unread bool // the row may exist, and has not been read
}

// ClaimKey implements idempotency.Store.ClaimKey.
func (p *Pool) ClaimKey(
	ctx context.Context, c keystore.ClaimParams, keys *queries.Statements,
) error {
	var r request
	c.Options.Owner = handlertx.Endpoints
	return p.runner.Run(ctx, c.Options, handlertx.Work[*tx]{
		Before: func(t *tx) error {
			r = request{tx: t, keys: keys, params: c, own: keyRow{id: c.ID}}
			t.eager = true
			t.last = r.insertStatement(c.ID, keystore.Record{}).Text
			r.lock(&r.own, !t.Strict())
			return nil
		},
		Handle: func(*tx) error { return r.run(ctx) },
	})
}

// lock queues the statements that try the key's lock, and then read or probe its row.
func (r *request) lock(k *keyRow, read bool) {
	id := k.id
	idle := strconv.FormatInt(min(r.params.Idle.Milliseconds(), math.MaxInt32), 10)
	r.addStatement(r.keys.LockKey(queries.LockKeyParams{ID: id, IdleMs: idle})).
		QueryRow(func(row pgx.Row) error { return row.Scan(&k.locked, nil, nil, nil) })
	if read {
		r.addStatement(r.keys.ReadKey(id)).Query(func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, []any{&k.Fingerprint, &k.Response, &k.Live, &k.IsCopy},
				func() error { return nil })
			return err
		})
	} else {
		r.add(handlertx.Save)
		r.addStatement(r.keys.ProbeKey(id)).
			Exec(func(t pgconn.CommandTag) error { k.unread = t.RowsAffected() == 0; return nil })
		r.queue(handlertx.Undo, handlertx.Release)
	}
	r.add(queries.RestoreKeyPlanner)
}

func (r *request) run(ctx context.Context) error {
	own := &r.own
	late := r.Strict() && !own.locked
	if own.unread {
		r.lock(own, true)
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	// A lock that was obtained only at a later try is newer than the snapshot. The request starts
	// again, since its duplicates may have given way to it.
	if late && !own.Live && (own.locked || !own.unread) {
		return handlertx.ErrConflict
	}

	lent := r.lend()
	lent.refusal = r.params.ErrTxEnded
	return r.params.Run(keystore.Claim{
		Record: own.Record, Tx: lent, Locked: own.locked,
		Undo:          func() error { return r.Undo(ctx) },
		DeleteExpired: func() error { return r.deleteExpired(ctx, own.id) },
		Insert:        func(record keystore.Record) (bool, error) { return r.insert(ctx, record) },
		ClaimCopy:     func() (keystore.CopyClaim, error) { return r.claimCopy(ctx) },
	})
}

// claimCopy implements keystore.Claim.ClaimCopy.
func (r *request) claimCopy(ctx context.Context) (keystore.CopyClaim, error) {
	shared := keyRow{id: r.params.SharedID}
	r.lock(&shared, !r.Strict())
	err := r.flush(ctx)
	if err == nil && shared.locked && shared.unread {
		r.lock(&shared, true)
		err = r.flush(ctx)
	}

	return keystore.CopyClaim{
		Record: shared.Record, Locked: shared.locked,
		Announce: func() error {
			r.addStatement(r.keys.AnnounceCopy(shared.id))
			r.queue(handlertx.Release, handlertx.Save) // so that Undo keeps the locks
			return r.flush(ctx)
		},
		IsAnnounced: func() (isAnnounced bool, _ error) {
			r.addStatement(r.keys.IsCopyAnnounced(shared.id)).
				QueryRow(func(row pgx.Row) error { return row.Scan(&isAnnounced) })
			err := r.flush(ctx)
			return isAnnounced, err
		},
		DeleteExpired: func() error { return r.deleteExpired(ctx, shared.id) },
		Insert: func(record keystore.Record) (bool, error) {
			r.copy = &record
			return true, nil
		},
	}, err
}

func (r *request) deleteExpired(ctx context.Context, id []byte) error {
	r.addStatement(r.keys.DeleteExpiredKey(id))
	return r.flush(ctx)
}

// insert stores the key and any copy of it, and commits.
func (r *request) insert(ctx context.Context, record keystore.Record) (bool, error) {
	err := r.Leave(ctx, 0)
	if err == nil && !r.pool.prepares { // pgx may parse a whole batch before running it
		err = r.flush(ctx)
	}
	if err != nil {
		return false, err
	}

	exists := false
	noteDuplicate := func(results pgx.BatchResults) error {
		_, err := results.Exec()
		exists = err != nil && handlertx.IsDuplicate(err)
		return err
	}
	if r.copy != nil {
		r.addStatement(r.insertStatement(r.params.SharedID, *r.copy)).Fn = noteDuplicate
	}
	r.addStatement(r.insertStatement(r.params.ID, record)).Fn = noteDuplicate

	if err := r.Commit(ctx); !exists {
		return err == nil, err
	}
	return false, nil
}

func (r *request) insertStatement(id []byte, record keystore.Record) query.Statement {
	return r.keys.InsertKey(query.InsertKeyParams{
		ID: id, Endpoint: r.params.Endpoint, TtlUs: r.params.TTL.Microseconds(),
		Fingerprint: record.Fingerprint, Response: record.Response, IsCopy: record.IsCopy,
	})
}

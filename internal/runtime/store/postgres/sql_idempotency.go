package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"math"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// sqlRequest is an endpoint's transaction on database/sql.
type sqlRequest struct {
	s      *engine
	tx     *sql.Tx
	db     operations
	params keystore.ClaimParams
	strict bool // the isolation level is above READ COMMITTED
}

func (p *sqlPool) claimKey(ctx context.Context, params keystore.ClaimParams) error {
	return p.Request(ctx, params.Options, func(tx *sql.Tx, strict bool) (err error) {
		r := sqlRequest{s: p.s, tx: tx, db: p.s.queriesIn(tx), params: params, strict: strict}
		c := keystore.Claim{
			Tx:            tx,
			DeleteExpired: func() error { return r.db.DeleteExpiredKey(ctx, params.ID) },
			ClaimCopy:     func() (keystore.CopyClaim, error) { return r.claimCopy(ctx) },
		}

		if c.Locked, err = r.lock(ctx, params.ID); err == nil {
			c.Record, err = r.read(ctx, params.ID, c.Locked)
		}
		if err == nil {
			err = p.BeginRequest(ctx, &c, r.key(ctx, params.ID))
		}
		if err != nil {
			return p.s.failed("lock the key", err)
		}
		return params.Run(c)
	})
}

// lock tries the lock of an id. The caller must restore the planner.
func (r sqlRequest) lock(ctx context.Context, id []byte) (bool, error) {
	lock, err := r.db.LockKey(ctx, queries.LockKeyParams{
		ID: id, IdleMs: fmt.Sprint(min(r.params.Idle.Milliseconds(), math.MaxInt32)),
	})
	return err == nil && lock.Locked, err
}

// read returns the row of an id, or the zero Record. It follows lock.
func (r sqlRequest) read(
	ctx context.Context, id []byte, locked bool,
) (record keystore.Record, err error) {
	var fresh int64
	if locked && r.strict {
		err = pgsql.Tentatively(ctx, r.tx,
			func() (err error) { fresh, err = r.db.ProbeKey(ctx, id); return err })
	}
	if err == nil && fresh == 0 {
		record, err = sqlstore.ReadKey(ctx, r.db, id)
		err = r.s.failed("read the key", err)
	}
	return record, err
}

func (r sqlRequest) key(ctx context.Context, id []byte) pgsql.Key {
	return pgsql.Key{
		RestorePlanner: queries.RestoreKeyPlanner,
		Insert: func(record keystore.Record) error {
			_, err := r.db.InsertKey(ctx, sqlstore.KeyRow(r.params, id, record))
			return err
		},
	}
}

// claimCopy implements keystore.Claim.ClaimCopy.
func (r sqlRequest) claimCopy(ctx context.Context) (c keystore.CopyClaim, err error) {
	id := r.params.SharedID
	c.Announce = func() error { return r.db.AnnounceCopy(ctx, id) }
	c.IsAnnounced = func() (bool, error) { return r.db.IsCopyAnnounced(ctx, id) }
	c.DeleteExpired = func() error { return r.db.DeleteExpiredKey(ctx, id) }

	// At SERIALIZABLE, a needless read would conflict with the requests of other tenants.
	if c.Locked, err = r.lock(ctx, id); c.Locked {
		c.Record, err = r.read(ctx, id, true)
	}
	if err != nil {
		return c, err
	}
	err = pgsql.BeginCopy(ctx, r.tx, &c, r.key(ctx, id))
	return c, err
}

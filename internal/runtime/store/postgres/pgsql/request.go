package pgsql

import (
	"context"
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
)

// Request runs the transaction of idempotency.Store.ClaimKey. The function must call BeginRequest
// before the handler. Strict reports whether the isolation level is above READ COMMITTED.
func (d *DB) Request(
	ctx context.Context, o handlertx.Options, run func(tx *sql.Tx, strict bool) error,
) error {
	o.Owner = handlertx.Endpoints
	return d.runner().Run(ctx, o, handlertx.Work[*handlerTx]{
		Before: func(t *handlerTx) error { t.lazy = true; return nil },
		Handle: func(t *handlerTx) error { return withContext(ctx, run(t.tx, t.Strict())) },
	})
}

// Tentatively calls f, and rolls back its writes.
func Tentatively(ctx context.Context, tx *sql.Tx, f func() error) error {
	if err := control(ctx, tx, handlertx.Save); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	return control(ctx, tx, handlertx.Undo+"; "+handlertx.Release)
}

// Key holds the generated queries that BeginRequest needs.
type Key struct {
	RestorePlanner string
	Insert         func(keystore.Record) error
}

// BeginRequest prepares a claim for its handler, after the key has been locked and read.
func (d *DB) BeginRequest(ctx context.Context, c *keystore.Claim, k Key) error {
	t, err := handlerOf(c.Tx.(*sql.Tx))
	if err != nil {
		return err
	}
	c.Undo = func() error { return t.Undo(ctx) }
	c.Insert = func(r keystore.Record) (bool, error) {
		const insertIdle = 10 * time.Second
		err := t.Leave(ctx, insertIdle)
		if err != nil {
			return false, err
		}
		if err = k.Insert(r); handlertx.IsDuplicate(err) {
			return false, nil
		}
		return err == nil, err
	}
	return t.guard(ctx, k.RestorePlanner)
}

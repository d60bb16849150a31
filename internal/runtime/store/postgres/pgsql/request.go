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
	c.Insert = func(r keystore.Record) (bool, error) { return t.insertKey(ctx, k, r) }
	return t.guard(ctx, k.RestorePlanner)
}

// BeginCopy completes the claim of a shared id, after that has been locked and read. It follows
// BeginRequest.
func BeginCopy(ctx context.Context, tx *sql.Tx, c *keystore.CopyClaim, k Key) error {
	t, err := handlerOf(tx)
	if err != nil {
		return err
	}

	c.Insert = func(r keystore.Record) (bool, error) { return t.insertKey(ctx, k, r) }
	if !c.Locked {
		return t.exec(ctx, k.RestorePlanner)
	}

	announce := c.Announce
	c.Announce = func() error {
		if err := announce(); err != nil {
			return err
		}
		// The savepoint moves behind the locks, so that Undo keeps them.
		return t.exec(ctx, k.RestorePlanner, handlertx.Release, handlertx.Save)
	}
	return nil
}

// insertKey ends the handler's part of the transaction, and stores a row of its key.
func (t *handlerTx) insertKey(ctx context.Context, k Key, r keystore.Record) (bool, error) {
	const insertIdle = 10 * time.Second
	if !t.left {
		if err := t.Leave(ctx, insertIdle); err != nil {
			return false, err
		}
	}

	err := k.Insert(r)
	if handlertx.IsDuplicate(err) {
		return false, nil
	}
	return err == nil, err
}

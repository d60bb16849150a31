package portable

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
)

// CheckKeyTables implements sqlstore.Endpoints.
func (s Store) CheckKeyTables(ctx context.Context) error {
	return s.CheckTables(ctx, s.engine.Reads())
}

// ReadKey reads an idempotency key with db.
func (s Store) ReadKey(
	ctx context.Context, db sqlstore.Queries, id []byte,
) (keystore.Record, error) {
	r, err := sqlstore.ReadKey(ctx, db, id)
	return r, s.failed("read the key", err)
}

// KeyQueries returns the queries for a request's key. The caller sets Undo.
func (s Store) KeyQueries(ctx context.Context, db Queries, p keystore.ClaimParams) Key {
	return Key{
		Read:   func() (keystore.Record, error) { return s.ReadKey(ctx, db, p.ID) },
		Delete: func() error { return db.DeleteExpiredKey(ctx, p.ID) },
		Insert: func(r keystore.Record) (bool, error) {
			return db.AddKey(ctx, query.InsertKeyParams{
				ID: p.ID, Endpoint: p.Endpoint, Fingerprint: r.Fingerprint, Response: r.Response,
				TtlUs: p.TTL.Microseconds(),
			})
		},
		Update: func(r keystore.Record) error {
			return db.AnswerKey(ctx, query.AnswerKeyParams{
				ID: p.ID, Response: r.Response, TtlUs: p.TTL.Microseconds(),
			})
		},
	}
}

// Key holds the generated queries for one idempotency key, on an engine that cannot refuse a
// handler's COMMIT.
type Key struct {
	Read   func() (keystore.Record, error)
	Insert func(keystore.Record) (inserted bool, err error)
	Update func(keystore.Record) error
	Delete func() error // if the row has expired
	Undo   func() error
	// Check, if set, fails if the transaction has ended.
	Check func() error
}

// Claim calls p.Run for a transaction that holds the key's lock. The row of a new key is
// inserted before the handler runs, so that it commits with any of the handler's writes.
func (k Key) Claim(tx *sql.Tx, p keystore.ClaimParams) (err error) {
	c, reserved := keystore.Claim{Tx: tx, Locked: true}, false
	reserve := func() (err error) {
		if p.Placeholder != nil {
			reserved, err = k.Insert(p.Placeholder())
		}
		return err
	}
	if err = reserve(); err == nil && !reserved {
		c.Record, err = k.Read()
	}
	if err == nil && !reserved && c.Fingerprint == nil { // a sweep has just deleted the row
		err = reserve()
	}
	if err != nil {
		return fmt.Errorf("lock the key: %w", err)
	}
	c.Undo = func() error { reserved = false; return k.Undo() }
	c.DeleteExpired = func() error {
		if err := k.Delete(); err != nil {
			return err
		}
		return reserve()
	}
	c.Insert = func(r keystore.Record) (bool, error) { return k.store(r, reserved) }
	return p.Run(c)
}

func (k Key) store(r keystore.Record, reserved bool) (bool, error) {
	if k.Check != nil {
		if err := k.Check(); err != nil {
			return false, err
		}
	}
	if reserved {
		return true, k.Update(r)
	}
	return k.Insert(r)
}

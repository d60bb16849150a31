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

// KeyQueries returns the queries for one id of a request's key. The caller sets Undo.
func (s Store) KeyQueries(ctx context.Context, db Queries, p keystore.ClaimParams, id []byte) *Key {
	return &Key{
		Read:   func() (keystore.Record, error) { return s.ReadKey(ctx, db, id) },
		Delete: func() error { return db.DeleteExpiredKey(ctx, id) },
		Insert: func(r keystore.Record) (bool, error) {
			return db.AddKey(ctx, sqlstore.KeyRow(p, id, r))
		},
		Update: func(r keystore.Record) error {
			return db.AnswerKey(ctx, query.AnswerKeyParams{
				ID: id, Response: r.Response, TtlUs: p.TTL.Microseconds(),
			})
		},
		placeholder: p.Placeholder,
	}
}

// Key holds the generated queries for one row of an idempotency key, on an engine that cannot
// refuse a handler's COMMIT.
type Key struct {
	Read   func() (keystore.Record, error)
	Insert func(keystore.Record) (inserted bool, err error)
	Update func(keystore.Record) error
	Delete func() error // if the row has expired
	Undo   func() error
	// Check, if set, fails if the transaction has ended.
	Check func() error

	placeholder func() keystore.Record
	isCopy      bool
	reserved    bool // the transaction has inserted the placeholder
	copy        *Key // the row under the shared id, once that is claimed
}

// Claim returns the claim of a transaction that holds the key's lock. The row of a new key is
// inserted before the handler runs, so that it commits with any of the handler's writes. The caller
// sets ClaimCopy.
func (k *Key) Claim(tx *sql.Tx) (keystore.Claim, error) {
	record, err := k.reserveOrRead()
	if err != nil {
		return keystore.Claim{}, fmt.Errorf("lock the key: %w", err)
	}
	return keystore.Claim{
		Record: record, Tx: tx, Locked: true,
		Undo: k.undo, DeleteExpired: k.replaceExpired, Insert: k.store,
	}, nil
}

// ClaimCopy is Claim for the key's shared id, whose lock the transaction also holds. The caller
// sets Announce.
func (k *Key) ClaimCopy(shared *Key) (keystore.CopyClaim, error) {
	k.copy = shared
	shared.isCopy, shared.Check = true, k.Check

	record, err := shared.reserveOrRead()
	return keystore.CopyClaim{
		Record: record, Locked: true, DeleteExpired: shared.replaceExpired, Insert: shared.store,
	}, err
}

// reserveOrRead inserts the placeholder, or returns the row that exists.
func (k *Key) reserveOrRead() (r keystore.Record, err error) {
	if err = k.reserve(); err == nil && !k.reserved {
		r, err = k.Read()
	}
	if err == nil && !k.reserved && r.Fingerprint == nil { // a sweep has just deleted the row
		err = k.reserve()
	}
	return r, err
}

func (k *Key) reserve() (err error) {
	if k.placeholder != nil {
		r := k.placeholder()
		r.IsCopy = k.isCopy
		k.reserved, err = k.Insert(r)
	}
	return err
}

func (k *Key) replaceExpired() error {
	if err := k.Delete(); err != nil {
		return err
	}
	return k.reserve()
}

func (k *Key) undo() error {
	k.reserved = false
	if k.copy != nil {
		k.copy.reserved = false
	}
	return k.Undo()
}

func (k *Key) store(r keystore.Record) (bool, error) {
	if k.Check != nil {
		if err := k.Check(); err != nil {
			return false, err
		}
	}
	if k.reserved {
		return true, k.Update(r)
	}
	return k.Insert(r)
}

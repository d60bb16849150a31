package sqlstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// keys implements keystore.Store.
type keys struct{ *Store }

// ReadKey implements keystore.Store.
func (s keys) ReadKey(ctx context.Context, id []byte) (keystore.Record, error) {
	r, err := ReadKey(ctx, s.db, id)
	return r, s.failed("read the key", err)
}

// ReadKey returns a key's row, or the zero Record.
func ReadKey(ctx context.Context, db Queries, id []byte) (r keystore.Record, _ error) {
	rows, err := db.ReadKey(ctx, id)
	for _, row := range rows { // at most one
		r = keystore.Record{
			Fingerprint: row.Fingerprint, Response: row.Response,
			Live: row.Live, IsCopy: row.IsCopy,
		}
	}
	return r, err
}

// KeyRow returns the row that stores a record under an id.
func KeyRow(p keystore.ClaimParams, id []byte, r keystore.Record) query.InsertKeyParams {
	return query.InsertKeyParams{
		ID: id, Endpoint: p.Endpoint, TtlUs: p.TTL.Microseconds(),
		Fingerprint: r.Fingerprint, Response: r.Response, IsCopy: r.IsCopy,
	}
}

// ClaimKey implements keystore.Store.
func (s keys) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	if err := s.keysChecked.Do(func() error { return s.engine.CheckKeyTables(ctx) }); err != nil {
		return s.failed("check the tables", err)
	}
	if p.SharedID != nil {
		return s.claimForTenant(ctx, p)
	}
	if s.engine.HandlerMayQueue() { // a replay need not wait for its turn
		if r, err := s.engine.ReadKeyForReplay(ctx, p.ID); err == nil && r.Live {
			return p.Run(keystore.Claim{Record: r})
		}
	}
	return s.engine.ClaimKey(ctx, p)
}

// SweepKeys implements keystore.Store.
func (s keys) SweepKeys(ctx context.Context, limit int) (int, error) {
	n, err := s.change(ctx, Queries.SweepKeys, limit)
	return int(n), s.failed("idempotency: sweep", err)
}

// ReadKeyExpiry returns the expiry of a key, if it exists.
func (s keys) ReadKeyExpiry(ctx context.Context, id []byte) ([]keystore.KeyExpiry, error) {
	rows, err := s.db.ReadKeyExpiry(ctx, id)
	return convert.Map(rows, keyExpiry), s.failed("idempotency: read the key", err)
}

// ListKeyExpiries returns the first keys that expire between two times.
func (s keys) ListKeyExpiries(
	ctx context.Context, from, to time.Time, limit int,
) ([]keystore.KeyExpiry, error) {
	rows, err := s.db.ListKeyExpiries(ctx, query.ListKeyExpiriesParams{
		Earliest: from, Latest: to, Count: limit,
	})
	return convert.Map(rows, keyExpiry), s.failed("idempotency: list keys", err)
}

func keyExpiry(r *query.ReadKeyExpiryRow) keystore.KeyExpiry {
	return keystore.KeyExpiry{ID: r.ID, Endpoint: r.Endpoint, At: r.ExpiresAt}
}

// SetKeyExpiries updates the keys that have not changed since they were read.
func (s keys) SetKeyExpiries(ctx context.Context, expiries []keystore.KeyExpiry) error {
	return s.failed("idempotency: update keys", s.engine.Write(ctx, func(db Queries) error {
		for _, k := range expiries {
			if err := db.SetKeyExpiry(ctx, query.SetKeyExpiryParams{
				ID: k.ID, OldExpiry: k.At, NewExpiry: k.Next,
			}); err != nil {
				return err
			}
		}
		return nil
	}))
}

// Code generated from ../postgres/shared_idempotency.go. DO NOT EDIT.

package mysql

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// Keys is the part that the store of a catalogue with idempotency keys embeds.
type Keys[Tx transaction] struct{ *Outbox[Tx] }

type keyRow = outboxdb.ReadKeyRow

// ReadKey implements idempotency.Store.
func (s Keys[Tx]) ReadKey(ctx context.Context, id []byte) (keystore.Record, error) {
	return s.keyRecord(s.db.ReadKey(ctx, id))
}

func (s *Store) keyRecord(rows []*keyRow, err error) (r keystore.Record, _ error) {
	for _, row := range rows { // at most one
		r.Fingerprint, r.Response, r.Live = row.Fingerprint, row.Response, fromBool(row.Live)
	}
	return r, s.failed("read the key", err)
}

// ClaimKey implements idempotency.Store.
func (s Keys[Tx]) ClaimKey(ctx context.Context, p keystore.ClaimParams[Tx]) error {
	if err := s.keysChecked.Do(func() error { return s.checkKeyTables(ctx, s.db) }); err != nil {
		return s.failed("check the tables", err)
	}
	if s.handlerMayQueue() { // a replay need not wait for its turn
		if r, err := s.readKeyForReplay(ctx, p.ID); err == nil && r.Live {
			return p.Run(keystore.Claim[Tx]{Record: r})
		}
	}
	return s.driver.claimKey(ctx, p)
}

// SweepKeys implements idempotency.Store.
func (s Keys[Tx]) SweepKeys(ctx context.Context, limit int) (int, error) {
	n, err := s.change(ctx, (*queries).SweepKeys, toInt(limit))
	return int(n), s.failed("idempotency: sweep", err)
}

// ReadKeyExpiry returns the expiry of a key, if it exists.
func (s Keys[Tx]) ReadKeyExpiry(ctx context.Context, id []byte) ([]keystore.KeyExpiry, error) {
	rows, err := s.db.ReadKeyExpiry(ctx, id)
	return adapter.Map(rows, keyExpiry), s.failed("idempotency: read the key", err)
}

// ListKeyExpiries returns the first keys that expire between two times.
func (s Keys[Tx]) ListKeyExpiries(
	ctx context.Context, from, to time.Time, limit int,
) ([]keystore.KeyExpiry, error) {
	rows, err := s.db.ListKeyExpiries(ctx, outboxdb.ListKeyExpiriesParams{
		Earliest: toTime(from), Latest: toTime(to), Count: toInt(limit),
	})
	return adapter.Map(rows, keyExpiry), s.failed("idempotency: list keys", err)
}

func keyExpiry[R outboxdb.ReadKeyExpiryRow | outboxdb.ListKeyExpiriesRow](
	row *R,
) keystore.KeyExpiry {
	r := outboxdb.ReadKeyExpiryRow(*row)
	return keystore.KeyExpiry{ID: r.ID, Endpoint: r.Endpoint, At: fromTime(r.ExpiresAt)}
}

// SetKeyExpiries updates the keys that have not changed since they were read.
func (s Keys[Tx]) SetKeyExpiries(ctx context.Context, keys []keystore.KeyExpiry) error {
	return s.failed("idempotency: update keys", s.write(ctx, func(db *queries) error {
		for _, k := range keys {
			if err := db.SetKeyExpiry(ctx, outboxdb.SetKeyExpiryParams{
				ID: k.ID, OldExpiry: toTime(k.At), NewExpiry: toTime(k.Next),
			}); err != nil {
				return err
			}
		}
		return nil
	}))
}

// Code generated from ../sqlite/portable_idempotency.go. DO NOT EDIT.

package mysql

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

type keyParams = keystore.ClaimParams[*sql.Tx]

func (s *Store) checkKeyTables(ctx context.Context, db *queries) error {
	return s.checkTables(ctx, db)
}

func (s *Store) keyQueries(ctx context.Context, db *queries, p keyParams) adapter.Key {
	return adapter.Key{
		Read:   func() (keystore.Record, error) { return s.keyRecord(db.ReadKey(ctx, p.ID)) },
		Delete: func() error { return db.DeleteExpiredKey(ctx, p.ID) },
		Insert: func(r keystore.Record) (bool, error) {
			return insertKey(ctx, db, outboxdb.InsertKeyParams{
				ID: p.ID, Endpoint: p.Endpoint, Fingerprint: r.Fingerprint, Response: r.Response,
				TtlUs: p.TTL.Microseconds(),
			})
		},
		Update: func(r keystore.Record) error {
			return db.AnswerKey(ctx, outboxdb.AnswerKeyParams{
				ID: p.ID, Response: r.Response, TtlUs: p.TTL.Microseconds(),
			})
		},
	}
}

package adapter

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/sqlitetx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// SQLite manages the write lock and the file of a SQLite database. It is safe for concurrent use.
type SQLite = sqlitetx.DB

// NewSQLite returns a SQLite for pool. takeLock runs a write statement that changes nothing.
func NewSQLite(
	pool *sql.DB, schema storage.Schema, takeLock func(context.Context, *sql.Tx) error,
) *SQLite {
	return sqlitetx.New(pool, schema, takeLock)
}

// ExplainSQLite adds advice to the SQLite errors that users can fix.
func ExplainSQLite(err error, schema storage.Schema) error { return sqlitetx.Explain(err, schema) }

// CheckSQLiteTx returns an error if SQLite has rolled tx back.
func CheckSQLiteTx(ctx context.Context, tx *sql.Tx) error { return sqlitetx.CheckTx(ctx, tx) }

// PreparedSQLite returns q, or a replacement with prepared writes if a store has begun q.
func PreparedSQLite(q sqlitetx.Querier) sqlitetx.Querier { return sqlitetx.PreparedWrites(q) }

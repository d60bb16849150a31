package overflow

import (
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// OpenSQL returns a Pool that connects in the same way as db, which may be nil.
func OpenSQL(db *sql.DB, statementsOn func(*sql.DB) jobstore.Statements) (Pool, error) {
	if db == nil {
		return Pool{}, eventstore.ErrUnsupported
	}
	extra, err := sqlconn.OpenExtra(db)
	if err != nil {
		return Pool{}, eventstore.ErrUnsupported
	}
	return Pool{Statements: statementsOn(extra), Close: func() { _ = extra.Close() }}, nil
}

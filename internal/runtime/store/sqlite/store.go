// Package sqlite is the store for SQLite. Package internal/runtime/store explains its files.
package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

const (
	engineName      = "sqlite"
	hasSingleWriter = true
)

type engine struct {
	pool *sql.DB
	file *adapter.SQLite
}

// New returns the store of a catalogue in the database of pool.
func New(c *Catalogue, pool *sql.DB) *Outbox[*sql.Tx] {
	s := Detached(c)
	adapter.Describe(&s.doorbell, engineName, pool, c.settings.Service)
	s.pool = pool
	s.file = adapter.NewSQLite(pool, c.schema, func(ctx context.Context, tx *sql.Tx) error {
		return s.queriesOn(tx).TakeLock(ctx)
	})
	s.db = outboxdb.New(s.file.PreparedReads(), c.sql)
	s.search = s.db
	s.pages = s.db
	return s
}

func schemaOf(s adapter.Settings) storage.Schema { return s.Schema() }

// transactAt ignores the level, because every transaction is serialisable.
func (s *Store) transactAt(ctx context.Context, _ sql.IsolationLevel, f func(*sql.Tx) error) error {
	return s.file.Transact(ctx, f)
}

func (*Store) levelOf(context.Context, *sql.Tx) (string, error) { return "serializable", nil }

func (*Store) control(ctx context.Context, tx *sql.Tx, statement string) error {
	return adapter.ControlSQLite(ctx, tx, statement)
}

// readAside makes a read that precedes a handler in the transaction of db. Only MySQL needs another
// connection for that.
func (*Store) readAside[R any](
	ctx context.Context, db *queries, read func(context.Context, *queries) (R, error),
) (R, error) {
	return read(ctx, db)
}

// IsLockKept reports whether other transactions keep the write lock until ctx's deadline.
func (s *Store) IsLockKept(ctx context.Context) bool { return s.file.IsLockKept(ctx) }

// write runs statements that change rows, in one transaction.
func (s *Store) write(ctx context.Context, f func(*queries) error) error {
	return s.file.Transact(ctx, func(tx *sql.Tx) error { return f(s.queriesOn(tx)) })
}

func (s *Store) explain(err error) error { return adapter.ExplainSQLite(err, s.schema) }

// inspect returns an error if a relay cannot use the database.
func (s *Store) inspect(ctx context.Context) error {
	if err := s.file.CheckFile(ctx, s.pool); err != nil {
		return err
	}
	return s.checkTables(ctx, s.db)
}

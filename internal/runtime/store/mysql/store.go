// Package mysql is the store for MySQL and MariaDB. Package internal/runtime/store explains its
// files.
package mysql

import (
	"context"
	"database/sql"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/overflow"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

const (
	engineName      = "mysql"
	hasSingleWriter = false
)

type engine struct {
	pool     *sql.DB
	server   *innodb.Server
	flushes  atomic.Bool // see readDurable
	checked  adapter.SchemaCheck
	overflow overflow.Conn
}

// New returns the store of a catalogue in the database of pool. Consumers is the number of the
// catalogue's consumers.
func New(c *Catalogue, pool *sql.DB, consumers int) *Outbox[*sql.Tx] {
	s := Detached(c)
	adapter.Describe(&s.doorbell, engineName, pool, c.settings.Service)
	s.pool = pool
	s.db = s.queriesOn(pool)
	s.search = s.db
	s.pages = s.db

	names := c.settings.Names
	s.server = innodb.NewServer(pool, names.Outbox)
	s.server.ReportSwitchovers(&s.doorbell)
	s.server.SetPrefixes(names.Inbox, names.Jobs, names.Idempotency)
	if c.settings.HasHandlers() {
		s.server.Share(c.settings.CountOwners(consumers))
	}
	return s
}

func schemaOf(s adapter.Settings) storage.Schema {
	schema := s.Schema()
	if s.HasJobs {
		schema.Rows = innodb.JobLockRows
	}
	return schema
}

// queries extends sqlc's with the operations that take several statements on MySQL.
type queries struct {
	*outboxdb.Queries
	conn      innodb.Conn
	jobPrefix string
}

func (s *Store) queriesOn(conn outboxdb.DBTX) *queries {
	db := &queries{jobPrefix: s.settings.Names.Jobs}
	db.conn = innodb.Conn{Querier: conn, Prefix: s.settings.Names.Outbox, ReportSlow: db.reportSlow}
	db.Queries = outboxdb.New(db.conn, s.sql)
	return db
}

// readAside makes a read that precedes a handler in the transaction of db. Above READ COMMITTED, it
// prefers another connection. The read would otherwise lock its rows, or start the snapshot before
// the handler has taken its locks, so that the handler would miss what their holders commit.
func (s *Store) readAside[R any](
	ctx context.Context, db *queries, read func(context.Context, *queries) (R, error),
) (result R, err error) {
	onAnother := func(ctx context.Context, conn innodb.Querier) error {
		result, err = read(ctx, s.queriesOn(conn))
		return err
	}
	if innodb.MayHaveSnapshot(db.conn.Querier) && s.server.Aside(ctx, onAnother) {
		return result, nil
	}
	return read(ctx, db)
}

func (s *Store) transactAt(
	ctx context.Context, level sql.IsolationLevel, f func(*sql.Tx) error,
) error {
	return s.server.TransactAt(ctx, level, f)
}

func (*Store) levelOf(ctx context.Context, tx *sql.Tx) (string, error) {
	return innodb.LevelOf(ctx, tx)
}

func (*Store) control(ctx context.Context, tx *sql.Tx, statement string) error {
	return adapter.Control(ctx, tx, statement)
}

// write runs statements that change rows, in one transaction. It may call f again.
func (s *Store) write(ctx context.Context, f func(*queries) error) error {
	return s.server.Write(ctx, func(conn innodb.Querier) error { return f(s.queriesOn(conn)) })
}

func (s *Store) explain(err error) error { return innodb.Explain(err, s.schema) }

// inspect returns an error if a relay cannot use the database.
func (s *Store) inspect(ctx context.Context) error {
	if err := s.server.Inspect(ctx); err != nil {
		return err
	}
	return s.checkTables(ctx, s.db)
}

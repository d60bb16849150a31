// Package postgres is the store for PostgreSQL, on pgx and on database/sql. Package
// internal/runtime/store explains its files.
package postgres

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/overflow"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

const (
	engineName      = "postgresql"
	hasSingleWriter = false
)

// transaction is a pgx.Tx or a *sql.Tx, whichever the store's pool begins.
type transaction = any

type engine struct {
	pool     pool
	move     atomic.Pointer[outboxdb.FindMoveParams] // see checkOrder
	checked  adapter.SchemaCheck
	overflow overflow.Conn
}

// pool has the operations that differ between pgx and database/sql.
type pool interface {
	sender
	// direct runs a service's own query, without the store's settings for the planner.
	direct() outboxdb.DBTX
	// asTx returns an error unless a value is a transaction of the driver.
	asTx(untyped any) (transaction, error)
	connOf(transaction) outboxdb.DBTX
	// countConnections returns how many connections the pool has ever opened.
	countConnections() int64
	// reset closes all connections.
	reset()
	// connect gives a listener its connection.
	connect(context.Context, *listener) error

	// insertTogether inserts rows in fewer round trips than single statements take, if it can.
	insertTogether(context.Context, transaction, []storage.Row) (done bool, err error)
	// claimStored claims a new event, and reads its stored message's state in the same round trip.
	// It returns no state if the driver cannot do that, or unless the claim is fresh.
	claimStored(
		context.Context, transaction, inboxstore.ClaimParams) (*inboxstore.DeadMessage, error)
	beginBatch(
		context.Context, transaction, inboxstore.BeginBatchParams,
	) (inboxstore.BeginBatchResult, error)
	// isBusy reports whether a handler would have to wait for its turn.
	isBusy() bool

	// These implement their namesakes in jobstore.DB.
	transactJobs(ctx context.Context, idle time.Duration, f func(jobstore.Statements) error) error
	reserveForJobs(context.Context) (jobstore.Reserved, error)
	runJob(context.Context, jobstore.Handler) error
	hasSpare() bool
	openOverflow() (overflow.Pool, error)
}

func schemaOf(s adapter.Settings) storage.Schema { return s.Schema() }

// planQueries completes a store whose pool is set.
func (s *Store) planQueries() {
	s.db = s.queriesOn(planned{s.pool, outboxdb.PlanRead})
	s.search = s.queriesOn(planned{s.pool, outboxdb.PlanWrite})
	s.pages = s.queriesOn(planned{s.pool, outboxdb.PlanPage})
}

func (s *Store) asTx(untyped any) (transaction, error) { return s.pool.asTx(untyped) }

func (s *Store) connOf(tx transaction) outboxdb.DBTX { return s.pool.connOf(tx) }

func (s *Store) queriesOn(conn outboxdb.DBTX) *queries { return outboxdb.New(conn, s.sql) }

func (s *Store) queriesIn(tx transaction) *queries { return s.queriesOn(s.connOf(tx)) }

// readAside makes a read that precedes a handler in the transaction of db. Only MySQL needs another
// connection for that.
func (*Store) readAside[R any](
	ctx context.Context, db *queries, read func(context.Context, *queries) (R, error),
) (R, error) {
	return read(ctx, db)
}

// write runs statements that change rows. Each commits separately.
func (s *Store) write(_ context.Context, f func(*queries) error) error { return f(s.db) }

// explain names the missing migration if an enqueue meets the tables of release 0.7 or earlier.
func (s *Store) explain(err error) error {
	const undefinedColumn = "42703"
	if sqlState(err) != undefinedColumn || !strings.Contains(err.Error(), "validated") {
		return err
	}
	found := []storage.SchemaVersion{{Feature: "outbox", Version: 4}}
	return fmt.Errorf("%w: %w", s.schema.Check(found), err)
}

// sqlState returns the code of a server error, or "".
func sqlState(err error) string { return adapter.SQLState(err) }

// checkMigrated is checkSchema, and names the migrations to apply to an empty database.
func (s *Store) checkMigrated(ctx context.Context, db *queries) error {
	const undefinedTable = "42P01"
	err := s.checkSchema(ctx, db)
	if sqlState(err) == undefinedTable {
		return fmt.Errorf("%w: %w", s.schema.Check(nil), err)
	}
	return err
}

// inspect returns an error if a relay cannot use the database.
func (s *Store) inspect(ctx context.Context) error {
	d, err := s.describe(ctx)
	if err != nil {
		return err
	}
	if !d.OutboxDenied { // the server would log each refused statement
		d.SequenceIsBehind, err = s.db.SequenceIsBehind(ctx)
	}
	return cmp.Or(d.Check(s.settings.Service), err)
}

// describe returns the properties of the database that every role may read.
func (s *Store) describe(ctx context.Context) (adapter.Postgres, error) {
	version, err := s.db.ServerVersion(ctx)
	if err := cmp.Or(err, adapter.CheckServer(version)); err != nil {
		return adapter.Postgres{}, err
	}
	migrated := s.checkMigrated(ctx, s.db)
	d, err := s.db.InspectDatabase(ctx)
	// The owner comes first: nobody should migrate another service's tables.
	owned := adapter.CheckOwner(cmp.Or(d.Service, s.settings.Service), s.settings.Service)
	if err := cmp.Or(owned, migrated, err); err != nil {
		return adapter.Postgres{}, err
	}
	return adapter.Postgres{
		Service: d.Service, Version: d.Version, ServerEncoding: d.ServerEncoding,
		ClientEncoding: d.ClientEncoding, Standby: d.Standby, ReadOnly: d.ReadOnly, Role: d.Role,
		InOrder: d.InOrder, Forgets: d.Forgets, Hidden: d.Hidden, OutboxDenied: !d.ReadsOutbox,
	}, nil
}

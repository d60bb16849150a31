package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/migrator"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Catalogue holds what all the stores of one catalogue have in common.
type Catalogue struct {
	settings adapter.Settings
	schema   storage.Schema // the table versions that the generated code needs
	sql      *outboxdb.Statements
	erasable []erasestore.Type
}

// NewCatalogue puts the names of a catalogue's tables into the statements. It panics if a name is
// not an identifier, which the generator has already checked.
func NewCatalogue(settings adapter.Settings, own outboxdb.Own) *Catalogue {
	return &Catalogue{
		settings: settings,
		schema:   schemaOf(settings),
		sql:      outboxdb.NewStatements(settings.Names, settings.Tables.Features(), own),
	}
}

// catalogue is embedded under this name, so that a user's store gets no field named Catalogue.
type catalogue = Catalogue

// Store has the operations that do not depend on the type of the driver's transactions.
type Store struct {
	storage.Defaults
	*catalogue
	engine

	db          *queries // for reads; writes go through change or write
	search      *queries // for reads with optional filters
	pages       *queries // the same, for reads that follow an index in their order
	doorbell    storage.Doorbell
	keysChecked adapter.SchemaCheck
}

// driver runs the transactions in which a service's own code takes part.
type driver[Tx any] interface {
	transactAt(context.Context, sql.IsolationLevel, func(Tx) error) error
	// control sends a statement that sets, releases or rolls back to a savepoint.
	control(ctx context.Context, tx Tx, statement string) error
	// levelOf returns the server's name for the isolation level of a transaction.
	levelOf(context.Context, Tx) (string, error)
	inTx(context.Context, inboxstore.InTxParams[Tx]) error
	claimKey(context.Context, keystore.ClaimParams[Tx]) error
}

// Outbox is the part that every generated store embeds.
type Outbox[Tx transaction] struct {
	*Store
	driver driver[Tx]
}

// Atomically runs f in the transaction that ctx comes from, or else in a new one.
func (s *Outbox[Tx]) Atomically(
	ctx context.Context, f func(ctx context.Context, tx Tx) error,
) error {
	return s.AtomicallyAt(ctx, sql.LevelDefault, f)
}

// AtomicallyAt is Atomically at an isolation level.
func (s *Outbox[Tx]) AtomicallyAt(
	ctx context.Context, level sql.IsolationLevel, f func(ctx context.Context, tx Tx) error,
) error {
	transact := func(ctx context.Context, f func(Tx) error) error {
		return s.transactAndWake(ctx, level, f)
	}
	return adapter.AtomicallyAt(ctx, &s.doorbell, level, f, transact,
		s.driver.control, s.driver.levelOf)
}

// Transact runs f in a new transaction, unless ctx has an open one.
func (s *Outbox[Tx]) Transact(ctx context.Context, f func(Tx) error) error {
	if err := adapter.CheckBegin(ctx); err != nil {
		return err
	}
	return s.transactAndWake(ctx, sql.LevelDefault, f)
}

// TransactSeparately runs f in a new transaction.
func (s *Outbox[Tx]) TransactSeparately(
	ctx context.Context, f func(ctx context.Context, tx Tx) error,
) error {
	transact := func(ctx context.Context, f func(Tx) error) error {
		return s.transactAndWake(ctx, sql.LevelDefault, f)
	}
	return adapter.TransactSeparately(ctx, &s.doorbell, f, transact)
}

// transactAndWake runs f in a new transaction, and wakes the relay after the commit.
func (s *Outbox[Tx]) transactAndWake(
	ctx context.Context, level sql.IsolationLevel, f func(Tx) error,
) error {
	return adapter.Transact(&s.doorbell, f, func(f func(Tx) error) error {
		return s.driver.transactAt(ctx, level, f)
	})
}

// ApplyMigrations implements the generated Store.Migrate. The pool leads to the store's database.
func (s *Store) ApplyMigrations(ctx context.Context, pool *sql.DB, steps []migrator.Step) error {
	plan := migrator.Plan{
		Engine: engineName, Schema: s.settings.Names.Schema, Prefix: s.settings.Names.Outbox,
		Needs: s.schema, Steps: steps,
	}
	if err := plan.Apply(ctx, pool); err != nil {
		return err
	}
	return s.protect(ctx)
}

// failed names the operation in err. It returns nil if err is nil.
func (s *Store) failed(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", operation, s.explain(err))
}

// change runs a query that writes: a method of queries, or a function of the same shape.
func (s *Store) change[P, R any](
	ctx context.Context, query func(*queries, context.Context, P) (R, error), params P,
) (result R, err error) {
	err = s.write(ctx, func(db *queries) (err error) {
		result, err = query(db, ctx, params)
		return err
	})
	if err != nil {
		return *new(R), err
	}
	return result, nil
}

// checkSchema returns an error unless the tables' versions suit this code.
func (s *Store) checkSchema(ctx context.Context, db *queries) error {
	found, err := schemaVersions(ctx, db)
	if err != nil {
		return err
	}
	return s.schema.Check(found)
}

func schemaVersions(ctx context.Context, db *queries) ([]storage.SchemaVersion, error) {
	rows, err := db.SchemaVersions(ctx)
	found := make([]storage.SchemaVersion, len(rows))
	for i, r := range rows {
		found[i] = storage.SchemaVersion{
			Feature: r.Feature, Version: int(r.Version), MinCompatible: int(r.MinCompatible),
		}
	}
	return found, err
}

func (s *Store) itemsOf[R eventRows](rows []*R) []storage.Item {
	return adapter.Map(rows, func(row *R) storage.Item { return s.itemOf(row) })
}

// itemOf converts a row of any query that reads events.
func (s *Store) itemOf[R eventRows](row *R) storage.Item {
	r := eventRow(*row)
	i := storage.Item{
		ID: fromID(r.ID), Type: r.Type, Version: int32(r.Version), Source: s.settings.Service,
		Topic: r.Topic, Key: r.Key, Payload: r.Payload, ContentType: r.ContentType,
		CausationID: fromID(r.CausationID), CreatedAt: fromTime(r.CreatedAt),
		Shard: int32(r.Shard), Seq: r.Seq, Event: fromID(r.ID),
		Attempts: int32(r.Attempts), Interrupted: fromBool(r.Interrupted),
		NotDue: fromBool(r.NotDue), Omitted: int(r.Size) - len(r.Payload),
	}
	adapter.Decode(&i, fromJSON(r.Headers), fromNullText(r.Policy))
	return i
}

func fromMicros(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

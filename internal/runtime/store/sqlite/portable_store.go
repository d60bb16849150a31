package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Detached returns a store without a pool, for the enqueue methods of a handler's transaction.
func Detached(c *Catalogue) *Outbox[*sql.Tx] {
	s := &Store{catalogue: c}
	return &Outbox[*sql.Tx]{Store: s, driver: s}
}

// asTx returns an error unless a value is a transaction of the store's driver.
func (*Store) asTx(untyped any) (*sql.Tx, error) {
	tx, ok := untyped.(*sql.Tx)
	if !ok {
		return nil, fmt.Errorf("%T is not a *sql.Tx", untyped)
	}
	return tx, nil
}

func (*Store) connOf(tx *sql.Tx) outboxdb.DBTX { return tx }

func (s *Store) queriesIn(tx *sql.Tx) *queries { return s.queriesOn(tx) }

func (s *Store) queriesForPeek(storage.PeekParams) *queries { return s.db }

// channel returns "", because the engine has no notifications.
func (*Store) channel() string { return "" }

// protect does nothing, because the engine grants no rights on a new table by default.
func (*Store) protect(context.Context) error { return nil }

// checkTables returns an error unless the tables suit this code and belong to this service.
func (s *Store) checkTables(ctx context.Context, db *queries) error {
	owner, err := db.OwningService(ctx)
	// The owner comes first: nobody should migrate another service's tables.
	if err == nil && owner != s.settings.Service {
		return adapter.CheckOwner(owner, s.settings.Service)
	}
	return cmp.Or(s.checkSchema(ctx, db), err)
}

// Package contract says what the runtime may ask of a store.
//
// Each engine's store declares that its parts implement [Outbox], [Inbox], [Jobs], [Keys] and the
// engine's own interface, so a missing or changed method fails to compile. The runtime calls [Of]
// to learn which parts a store has.
package contract

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

// Outbox is what every generated store can do.
type Outbox interface {
	storage.Store
	storage.Operator
	storage.NamedStore
	storage.ProcessStore
	StoreList
	Renamer
	Delays
	Indexes
	// ReconcileRows is the part of reconcile.Store that is not generated.
	ReconcileRows(context.Context, reconcilestore.Page) ([]reconcilestore.Row, error)
}

// Inbox is what the store of a catalogue with consumers adds.
type Inbox[Tx any] interface {
	inboxstore.Store[Tx]
	relayed.Copier
	LoneMessages[Tx]
	Claims
	Holds
	Notices
	NoticeLists
	Retries
	Waiting
}

// Jobs is what the store of a catalogue with jobs adds. It equals jobs.Store.
type Jobs interface {
	storage.Store
	JobStore() jobstore.DB
}

// Keys is what the store of a catalogue with idempotency keys adds.
type Keys[Tx any] interface {
	keystore.Sweeper
	KeyExpiries
	ReadKey(ctx context.Context, id []byte) (keystore.Record, error)
	ClaimKey(context.Context, keystore.ClaimParams[Tx]) error
}

// Postgres is what every store adds on PostgreSQL.
type Postgres interface {
	storage.DueFinder
	pgcatalog.Store
}

// MySQL is what every store adds on MySQL and MariaDB.
type MySQL interface {
	storage.DueFinder
	SemiSync
	Watched
}

// SQLite is what every store adds on SQLite.
type SQLite interface{ WriteLock }

// Store has a field for each thing that a store may be able to do. A field is nil if the catalogue
// or the engine lacks the feature, or if the store is a test's substitute without it.
type Store struct {
	Capture     storage.CaptureStore
	Catalogue   Catalogue
	Claims      Claims
	Delays      Delays
	Erasure     erasestore.Source
	HeldKeys    HeldKeys
	Holds       Holds
	Inbox       inboxstore.Operator
	Indexes     Indexes
	Jobs        Jobs
	Named       storage.NamedStore
	NoticeLists NoticeLists
	Notices     Notices
	Operator    storage.Operator
	Postgres    pgcatalog.Store
	Processes   storage.ProcessStore
	RecentKeys  RecentKeys
	Reconcile   reconcile.Store
	Relay       storage.Store
	Renamer     Renamer
	Retries     Retries
	SemiSync    SemiSync
	StoreList   StoreList
	Waiting     Waiting
	Watched     Watched
	WriteLock   WriteLock
}

// Of returns what a store, which may be nil, can do. Each field holds the given value itself, so
// that a wrapper's methods replace those of the store that it embeds.
func Of(store any) (s Store) {
	s.Capture, _ = store.(storage.CaptureStore)
	s.Catalogue, _ = store.(Catalogue)
	s.Claims, _ = store.(Claims)
	s.Delays, _ = store.(Delays)
	s.Erasure, _ = store.(erasestore.Source)
	s.HeldKeys, _ = store.(HeldKeys)
	s.Holds, _ = store.(Holds)
	s.Inbox, _ = store.(inboxstore.Operator)
	s.Indexes, _ = store.(Indexes)
	s.Jobs, _ = store.(Jobs)
	s.Named, _ = store.(storage.NamedStore)
	s.NoticeLists, _ = store.(NoticeLists)
	s.Notices, _ = store.(Notices)
	s.Operator, _ = store.(storage.Operator)
	s.Postgres, _ = store.(pgcatalog.Store)
	s.Processes, _ = store.(storage.ProcessStore)
	s.RecentKeys, _ = store.(RecentKeys)
	s.Reconcile, _ = store.(reconcile.Store)
	s.Relay, _ = store.(storage.Store)
	s.Renamer, _ = store.(Renamer)
	s.Retries, _ = store.(Retries)
	s.SemiSync, _ = store.(SemiSync)
	s.StoreList, _ = store.(StoreList)
	s.Waiting, _ = store.(Waiting)
	s.Watched, _ = store.(Watched)
	s.WriteLock, _ = store.(WriteLock)
	return s
}

// Consumers returns the catalogue's consumers, or nil if the store does not declare them.
func (s Store) Consumers() []binding.Consumer {
	if s.Catalogue == nil {
		return nil
	}
	return s.Catalogue.DeclaredHandlers().Consumers
}

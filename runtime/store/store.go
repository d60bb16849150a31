// Package store gives a generated store its methods. The packages below it create one for each
// engine, so that a program compiles only its own.
//
// These packages serve generated code, and are outside the compatibility promise.
package store

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/migrator"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// The description of a catalogue.
type (
	Settings  = sqlstore.Settings
	Names     = tables.Names
	Tables    = sqlstore.Tables
	Version   = eventstore.FeatureVersion
	Migration = migrator.Step
	Erasable  = erasestore.Type
	Subject   = erasestore.Subject
)

// Store is a database whose transactions have type Tx. Go compiles a generic type's methods again
// in every package that names it, so these only convert the transaction.
type Store[Tx any] struct{ untyped *sqlstore.Store }

// Of is for the engines' packages.
func Of[Tx any](untyped *sqlstore.Store) Store[Tx] { return Store[Tx]{untyped} }

// Untyped returns the operations that need no type parameter.
func (s Store[Tx]) Untyped() *sqlstore.Store { return s.untyped }

// Parts returns the value through which the runtime uses the store.
func (s Store[Tx]) Parts() *parts.Store { return s.untyped.Parts() }

// Transact implements the generated method.
func (s Store[Tx]) Transact(ctx context.Context, f func(Tx) error) error {
	return s.untyped.Transact(ctx, func(tx any) error { return f(tx.(Tx)) })
}

// Atomically implements the generated methods Atomically and AtomicallyAt.
func (s Store[Tx]) Atomically(
	ctx context.Context, level sql.IsolationLevel, f func(context.Context, Tx) error,
) error {
	return s.untyped.Atomically(ctx, level,
		func(ctx context.Context, tx any) error { return f(ctx, tx.(Tx)) })
}

// TransactSeparately implements the generated method.
func (s Store[Tx]) TransactSeparately(
	ctx context.Context, f func(context.Context, Tx) error,
) error {
	return s.untyped.TransactSeparately(ctx,
		func(ctx context.Context, tx any) error { return f(ctx, tx.(Tx)) })
}

// InTx implements the generated method.
func (s Store[Tx]) InTx(
	ctx context.Context, p inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	run := func(tx any) error { return p.Run(tx.(Tx)) }
	return s.Parts().Inbox.InTx(ctx, inboxstore.InTxParams[any]{Options: p.Options, Run: run})
}

// Use implements the generated method.
func (s Store[Tx]) Use(middleware func(context.Context, Tx, func(context.Context) error) error) {
	s.untyped.Use(func(ctx context.Context, tx any, next func(context.Context) error) error {
		return middleware(ctx, tx.(Tx), next)
	})
}

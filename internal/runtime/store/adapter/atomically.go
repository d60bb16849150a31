package adapter

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Atomically implements Store.Atomically. Transact begins a transaction, and control sends the
// statements that set, release and roll back to a savepoint.
func Atomically[Tx any](
	ctx context.Context, bell *storage.Doorbell, f func(context.Context, Tx) error,
	transact func(context.Context, func(Tx) error) error,
	control func(ctx context.Context, tx Tx, statement string) error,
) error {
	return AtomicallyAt(ctx, bell, sql.LevelDefault, f, transact, control, nil)
}

// AtomicallyAt implements Store.AtomicallyAt. Transact begins its transaction at the level. LevelOf
// returns the server's name for the level of a transaction, and is nil if all are serializable.
func AtomicallyAt[Tx any](
	ctx context.Context, bell *storage.Doorbell, level sql.IsolationLevel,
	f func(context.Context, Tx) error, transact func(context.Context, func(Tx) error) error,
	control func(ctx context.Context, tx Tx, statement string) error,
	levelOf func(context.Context, Tx) (string, error),
) (err error) {
	if err := checkLevel(level); err != nil {
		return err
	}
	call, err := join(ctx, bell)
	if err != nil {
		return err
	}
	if call == nil {
		if err := CheckBegin(ctx); err != nil { // the enclosing transaction is on another pool
			return err
		}
		return begin(ctx, bell, f, transact)
	}
	defer call.Leave()
	defer call.Settle(false) // after a panic
	tx, ok := call.Raw.(Tx)
	if !ok {
		return fmt.Errorf("outbox: cannot join a transaction of type %T", call.Raw)
	}
	if recorder := enclosing.RecorderOf(bell); recorder != nil {
		call.Open(tx)
		err = recorder.RecordTransaction(
			func(Tx) error { return call.Finish(call.Limit, f(call.Ctx, tx)) })
	} else {
		send := func(ctx context.Context, verb string) error {
			return control(ctx, tx, verb+call.Savepoint)
		}
		err = savepoint{call, send}.run(ctx, func() error {
			if err := checkJoinedLevel(ctx, tx, level, levelOf); err != nil {
				return err
			}
			return f(call.Ctx, tx)
		})
	}
	call.Settle(err == nil)
	return enclosing.OwnError(err)
}

// CheckBegin returns an error if ctx has an open transaction, whose rollback could not undo a
// second one.
func CheckBegin(ctx context.Context) error {
	if err := enclosing.CheckBegin(ctx); err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	return nil
}

// SetPool records the pool and the service of a new store, so that Atomically joins the
// transactions of other stores on that pool.
func SetPool[P any](bell *storage.Doorbell, pool *P, service string) {
	if pool != nil { // stores without a database have nothing in common
		(*doorbell.Bell)(bell).SetOwner(doorbell.Owner{Pool: pool, Service: service})
	}
}

// join is enclosing.Join for the innermost transaction that the store may join.
func join(ctx context.Context, bell *storage.Doorbell) (*enclosing.Call, error) {
	own := (*doorbell.Bell)(bell)
	found, ok := enclosing.FindStore(ctx, func(store any) bool {
		other, _ := store.(*storage.Doorbell)
		return own.Joins((*doorbell.Bell)(other))
	}).(*storage.Doorbell)
	if !ok {
		found = bell
	}
	call, err := enclosing.Join(ctx, found)
	if call != nil && (*doorbell.Bell)(found).Service() != own.Service() {
		h := enclosing.HandlerOf(call.Ctx)
		h.Emits = nil // a handler cannot declare the events of another catalogue
		call.Ctx = call.Context(ctx, h)
	}
	return call, err
}

// TransactSeparately implements Store.TransactSeparately. Transact begins a transaction.
func TransactSeparately[Tx any](
	ctx context.Context, bell *storage.Doorbell, f func(context.Context, Tx) error,
	transact func(context.Context, func(Tx) error) error,
) error {
	return begin(ctx, bell, func(ctx context.Context, tx Tx) error {
		defer enclosing.AllowSeparately(tx)()
		return f(ctx, tx)
	}, transact)
}

// begin runs f in a new transaction, which calls with the function's context can join.
func begin[Tx any](
	ctx context.Context, bell *storage.Doorbell, f func(context.Context, Tx) error,
	transact func(context.Context, func(Tx) error) error,
) error {
	own := new(enclosing.Tx)
	ctx = own.Context(ctx, enclosing.Handler{Store: bell})
	defer own.Settle(false) // after a panic
	err := transact(ctx, func(tx Tx) (err error) {
		own.Open(tx)
		defer func() { err = own.Finish(ctx, err) }()
		return f(ctx, tx)
	})
	own.Settle(err == nil)
	return enclosing.OwnError(err)
}

// Control sends a statement of Atomically on database/sql.
func Control(ctx context.Context, tx *sql.Tx, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

// ControlSQLite is Control for SQLite, where a savepoint would begin a new transaction if SQLite
// had rolled tx back, and its release would commit.
func ControlSQLite(ctx context.Context, tx *sql.Tx, statement string) error {
	if err := CheckSQLiteTx(ctx, tx); err != nil {
		return err
	}
	return Control(ctx, tx, statement)
}

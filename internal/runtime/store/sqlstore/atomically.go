package sqlstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Atomically implements the generated AtomicallyAt.
func (s *Store) Atomically(
	ctx context.Context, level sql.IsolationLevel, f func(ctx context.Context, tx any) error,
) (err error) {
	if err := checkLevel(level); err != nil {
		return err
	}
	call, err := s.join(ctx)
	if err != nil {
		return err
	}
	if call == nil {
		if err := checkBegin(ctx); err != nil { // the enclosing transaction is on another pool
			return err
		}
		return s.begin(ctx, level, f)
	}

	defer call.Leave()
	defer call.Settle(false) // after a panic
	tx := call.Raw
	if s.engine.CheckType(tx) != nil {
		return fmt.Errorf("outbox: cannot join a transaction of type %T", tx)
	}

	if recorder := enclosing.RecorderOf(s.Instance); recorder != nil {
		call.Open(tx)
		err = recorder.RecordTransaction(
			func(any) error { return call.Finish(call.Limit, f(call.Ctx, tx)) })
	} else {
		send := func(ctx context.Context, verb string) error {
			return s.engine.Control(ctx, tx, verb+call.Savepoint)
		}
		err = savepoint{call, send}.run(ctx, func() error {
			if err := s.checkJoinedLevel(ctx, tx, level); err != nil {
				return err
			}
			return f(call.Ctx, tx)
		})
	}
	call.Settle(err == nil)
	return enclosing.OwnError(err)
}

// Transact runs f in a new transaction, unless ctx has one that is open or was rolled back.
func (s *Store) Transact(ctx context.Context, f func(tx any) error) error {
	if err := checkBegin(ctx); err != nil {
		return err
	}
	if s.needsMiddleware(ctx) { // which may call Atomically, so the transaction must be joinable
		return s.begin(ctx, sql.LevelDefault,
			func(_ context.Context, tx any) error { return f(tx) })
	}
	return s.transactAndWake(ctx, sql.LevelDefault, f)
}

// TransactSeparately runs f in a new transaction, even if ctx has an open one.
func (s *Store) TransactSeparately(
	ctx context.Context, f func(ctx context.Context, tx any) error,
) error {
	return s.begin(ctx, sql.LevelDefault, func(ctx context.Context, tx any) error {
		defer enclosing.AllowSeparately(tx)()
		return f(ctx, tx)
	})
}

// checkBegin returns an error if ctx has a transaction that has not committed, whose rollback could
// not undo a second one.
func checkBegin(ctx context.Context) error {
	if err := enclosing.CheckBegin(ctx); err != nil {
		return fmt.Errorf("outbox: begin: %w", err)
	}
	return nil
}

// join is enclosing.Join for the innermost transaction that the store may join.
func (s *Store) join(ctx context.Context) (*enclosing.Call, error) {
	found, ok := enclosing.FindStore(ctx, func(store any) bool {
		other, _ := store.(*eventstore.Instance)
		return s.Joins(other)
	}).(*eventstore.Instance)
	if !ok {
		found = s.Instance
	}

	call, err := enclosing.Join(ctx, found)
	if call != nil && found.Service != s.Service {
		h := enclosing.HandlerOf(call.Ctx)
		h.Emits = nil // a handler cannot declare the events of another catalogue
		call.Ctx = call.Context(ctx, h)
	}
	return call, err
}

// needsMiddleware reports whether the store's middleware wraps a transaction that begins with ctx.
// It does not wrap one that it begins itself, which would never end.
func (s *Store) needsMiddleware(ctx context.Context) bool {
	return s.HasMiddleware() && enclosing.IsInHandler(ctx) && !s.IsInMiddleware(ctx)
}

// begin runs f in a new transaction, which calls with the function's context can join.
func (s *Store) begin(
	ctx context.Context, level sql.IsolationLevel, f func(ctx context.Context, tx any) error,
) error {
	needsMiddleware := s.needsMiddleware(ctx)
	own := new(enclosing.Tx)
	ctx = own.Context(ctx, enclosing.Handler{Store: s.Instance})
	defer own.Settle(false) // after a panic

	err := s.transactAndWake(ctx, level, func(tx any) (err error) {
		own.Open(tx)
		defer func() { err = own.Finish(ctx, err) }()
		if !needsMiddleware {
			return f(ctx, tx)
		}
		return s.CallHandler(ctx, tx, func(ctx context.Context) error { return f(ctx, tx) })
	})
	own.Settle(err == nil)
	return enclosing.OwnError(err)
}

// transactAndWake runs f in a new transaction, and then wakes the readers of the events and jobs
// that f has enqueued.
func (s *Store) transactAndWake(
	ctx context.Context, level sql.IsolationLevel, f func(tx any) error,
) (err error) {
	if recorder := enclosing.RecorderOf(s.Instance); recorder != nil {
		return recorder.RecordTransaction(f)
	}

	writes := s.Doorbell.Hold()
	defer func() { writes.End(err == nil) }()
	hasBegun := false
	err = s.engine.TransactAt(ctx, level, func(tx any) error {
		hasBegun = true
		writes.Watch(tx)
		return f(tx)
	})
	if !hasBegun { // only the store's own statements have run
		handlertx.NoteFailure(s.Judge, err)
	}
	return err
}

package sqlitetx

import (
	"context"
	"database/sql"
	"runtime"
	"sync"
)

// Querier is a pool, connection or transaction, as sqlc's code uses it.
type Querier interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	PrepareContext(context.Context, string) (*sql.Stmt, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

// statements is a pool on which each connection compiles a statement once, because SQLite takes
// longer to compile the store's statements than to run them. It keeps every text that it is given.
type statements struct {
	*sql.DB
	byText sync.Map // of *sql.Stmt
	wanted sync.Map // the texts that transactions have run without preparation
}

// PreparedReads returns the pool with a prepared QueryContext. It is for a fixed set of statements.
func (s *DB) PreparedReads() Querier { return s.prepared }

func (s *statements) QueryContext(
	ctx context.Context, text string, args ...any,
) (*sql.Rows, error) {
	stmt, err := s.prepare(ctx, text)
	if err != nil {
		return nil, err
	}
	return stmt.QueryContext(ctx, args...)
}

// prepare needs a connection of the pool, so the caller must hold none.
func (s *statements) prepare(ctx context.Context, text string) (*sql.Stmt, error) {
	if found, ok := s.byText.Load(text); ok {
		return found.(*sql.Stmt), nil
	}
	stmt, err := s.PrepareContext(ctx, text)
	if err != nil {
		return nil, err
	}
	// A store has no Close, and its pool may outlive it.
	runtime.AddCleanup(s, func(stmt *sql.Stmt) { go stmt.Close() }, stmt)
	s.byText.Store(text, stmt)
	return stmt, nil
}

// prepareWanted prepares the statements of earlier transactions. If that fails, a statement runs
// without preparation, reports any lasting fault itself, and is wanted again.
func (s *statements) prepareWanted(ctx context.Context) {
	for text := range s.wanted.Range {
		s.wanted.Delete(text)
		_, _ = s.prepare(ctx, text.(string))
	}
}

// running maps each transaction that a store has begun to its *statements. It is global because
// generated code runs statements without a DB.
var running sync.Map

// PreparedWrites returns q, or a replacement with prepared writes if a store has begun q. It is for
// a fixed set of statements.
func PreparedWrites(q Querier) Querier {
	tx, _ := q.(*sql.Tx)
	if found, ok := running.Load(tx); ok {
		return preparedTx{tx, found.(*statements)}
	}
	return q
}

// preparedTx does not prepare queries, because two goroutines of a handler could then read the rows
// of one compiled statement at the same time.
type preparedTx struct {
	*sql.Tx
	pool *statements
}

func (t preparedTx) ExecContext(ctx context.Context, text string, args ...any) (sql.Result, error) {
	if stmt, ok := t.pool.byText.Load(text); ok {
		return t.StmtContext(ctx, stmt.(*sql.Stmt)).ExecContext(ctx, args...)
	}
	t.pool.wanted.Store(text, nil)
	return t.Tx.ExecContext(ctx, text, args...)
}

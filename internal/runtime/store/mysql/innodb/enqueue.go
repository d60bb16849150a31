package innodb

import (
	"context"
	"database/sql"
	"errors"
	"strings"
)

var errRolledBack = errors.New("the transaction has ended, for example after a deadlock or a " +
	"statement that commits implicitly: check each statement's error, and repeat the transaction")

// CheckTx returns an error if the server has ended tx, after which each statement would commit by
// itself. The only check in one round trip is a statement that fails inside a transaction.
func (s *Server) CheckTx(ctx context.Context, tx *sql.Tx) error {
	if s.isGuarded(tx) {
		return nil
	}
	err := exec(ctx, tx, "SET TRANSACTION READ WRITE")
	if is(err, inTransaction) {
		return nil
	}
	if err != nil {
		return err
	}
	return checkWithSavepoint(ctx, tx) // a proxy may have answered
}

// checkWithSavepoint returns errRolledBack outside a transaction, where a savepoint ends at once.
func checkWithSavepoint(ctx context.Context, tx Querier) error {
	err := exec(ctx, tx, "SAVEPOINT outboxgen_check")
	if err == nil {
		err = exec(ctx, tx, "RELEASE SAVEPOINT outboxgen_check")
	}
	if is(err, noSavepoint) {
		return errRolledBack
	}
	return err
}

// isGuarded reports whether tx is checked before it commits. Handlers enqueue without a Server.
func (s *Server) isGuarded(tx *sql.Tx) bool { return s == nil || ownTxOf(tx) != nil }

// Inserts returns a way to insert events through conn, which fails if tx has ended.
func (s *Server) Inserts(ctx context.Context, tx *sql.Tx, conn Conn) (*Inserts, error) {
	if s.isGuarded(tx) {
		return &Inserts{Conn: conn}, nil
	}
	if s.isMariaDB.Load() == nil {
		var is bool
		err := tx.QueryRowContext(ctx, "SELECT VERSION() LIKE '%MariaDB%'").Scan(&is)
		if err != nil {
			return nil, err
		}
		s.isMariaDB.Store(&is)
	}
	if *s.isMariaDB.Load() {
		return &Inserts{Conn: conn, checks: true}, nil
	}
	return &Inserts{Conn: conn}, s.CheckTx(ctx, tx)
}

// checkedNumber is a parameter that overflows outside a transaction. MySQL has no such variable.
const checkedNumber = "IF(@@in_transaction, ?, ~0 + 1)"

// Limits of one joined INSERT.
const (
	maxJoinedRows  = 500
	maxJoinedBytes = 256 << 10
)

// Inserts joins consecutive calls of one INSERT … VALUES into a statement with several rows. Call
// Flush after the last.
type Inserts struct {
	Conn
	checks      bool // the statement itself checks for a transaction
	query       string
	args        []any
	rows, bytes int
}

// ExecContext implements Querier, but returns no result.
func (b *Inserts) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	size := 0
	for _, arg := range args {
		switch v := arg.(type) {
		case []byte:
			size += len(v)
		case *string:
			if v != nil {
				size += len(*v)
			}
		}
	}
	var err error
	if query != b.query || b.rows == maxJoinedRows || b.bytes+size > maxJoinedBytes {
		err = b.Flush(ctx)
	}
	b.query, b.args, b.rows, b.bytes = query, append(b.args, args...), b.rows+1, b.bytes+size
	return nil, err
}

// Flush sends the collected rows.
func (b *Inserts) Flush(ctx context.Context) error {
	if b.rows == 0 {
		return nil
	}
	_, row, _ := strings.Cut(b.query, "VALUES")
	if b.checks {
		b.query = strings.Replace(b.query, "?", checkedNumber, 1) // the shard
	}
	_, err := b.Conn.ExecContext(ctx, b.query+strings.Repeat(","+row, b.rows-1), b.args...)
	*b = Inserts{Conn: b.Conn, checks: b.checks}
	if b.checks && is(err, outOfRange) {
		return errRolledBack
	}
	return err
}

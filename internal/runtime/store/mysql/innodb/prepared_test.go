package innodb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
)

var errPrepared = errors.New("the prepared statement failed")

// textOnly is a connector, connection and transaction on which only prepared statements fail.
type textOnly struct{}

func (c textOnly) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (c textOnly) Begin() (driver.Tx, error)                    { return c, nil }
func (textOnly) Driver() driver.Driver                          { return nil }
func (textOnly) Prepare(string) (driver.Stmt, error)            { return failingStmt{}, nil }
func (textOnly) Commit() error                                  { return nil }
func (textOnly) Rollback() error                                { return nil }
func (textOnly) Close() error                                   { return nil }

func (textOnly) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	return driver.RowsAffected(1), nil
}

type failingStmt struct{ driver.Stmt }

func (failingStmt) NumInput() int                              { return -1 }
func (failingStmt) Close() error                               { return nil }
func (failingStmt) Exec([]driver.Value) (driver.Result, error) { return nil, errPrepared }

func TestOnlyTheFirstClaimOfATransactionSurvivesAnUnknownError(t *testing.T) {
	const query = "INSERT INTO inbox VALUES (?, ?)"
	pool := sql.OpenDB(textOnly{})
	defer pool.Close()
	tx, err := pool.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	own := &ownTx{tx: tx}
	for n, want := range []error{nil, errPrepared} {
		stmt, err := pool.Prepare(query)
		if err != nil {
			t.Fatal(err)
		}
		var claim frequentStatement
		claim.prepared.Store(stmt)
		_, err = own.claim(t.Context(), &claim, query, []any{"books", []byte{byte(n)}})
		if !errors.Is(err, want) {
			t.Errorf("claim %d returned %v, want %v", n+1, err, want)
		}
		if claim.prepared.Load() != nil {
			t.Errorf("claim %d is still prepared, so a retry would fail too", n+1)
		}
	}
}

package mysql_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outboxgen/outboxgen/runtime/adapter/innodb"
)

// mariaDB113 answers like a version without innodb_snapshot_isolation.
type mariaDB113 struct{ innodb.Querier }

func (mariaDB113) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	if strings.Contains(query, "innodb_snapshot_isolation") {
		return nil, &mysql.MySQLError{Number: 1193, Message: "Unknown system variable"}
	}
	return nil, nil
}

func (m mariaDB113) QueryContext(ctx context.Context, query string, _ ...any) (*sql.Rows, error) {
	_, err := m.ExecContext(ctx, query)
	return nil, err
}

func TestLatestWorksWithoutSnapshotIsolation(t *testing.T) {
	l := innodb.Latest{Querier: mariaDB113{}}
	_, execErr := l.ExecContext(t.Context(), "DO 1")
	_, queryErr := l.QueryContext(t.Context(), "SELECT 1")
	if err := errors.Join(execErr, queryErr); err != nil {
		t.Error(err)
	}
}

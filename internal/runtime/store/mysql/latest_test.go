package mysql

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
)

// MySQLError stands for the driver's error, which the runtime knows by the name mysql.MySQLError.
type MySQLError struct{ Number uint16 }

func (*MySQLError) Error() string { return "Unknown system variable" }

// mariaDB113 answers like a version without innodb_snapshot_isolation.
type mariaDB113 struct{ innodb.Querier }

func (mariaDB113) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	if strings.Contains(query, "innodb_snapshot_isolation") {
		return nil, &MySQLError{Number: 1193}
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

//go:build servers

package mysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/verify"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

func TestVerifyNamesTheMissingRightsOnTheProbe(t *testing.T) {
	t.Parallel()
	w := worldIn(t, mysqlenv.New(t), "payments")
	admin, err := sql.Open("mysql", w.database.AdminDSN)
	w.must(err)
	defer func() { _ = admin.Close() }()
	role := "p" + w.database.Name
	defer func() { _, _ = admin.ExecContext(context.Background(), "DROP USER "+role) }()
	_, err = admin.ExecContext(t.Context(), "CREATE USER "+role+" IDENTIFIED BY 'test'")
	w.must(err)

	config, err := mysql.ParseDSN(w.database.DSN)
	w.must(err)
	config.User, config.Passwd = role, "test"
	pool, err := sql.Open("mysql", config.FormatDSN())
	w.must(err)
	defer func() { _ = pool.Close() }()

	for _, step := range []struct{ granted, missing string }{
		{"SELECT", "INSERT, DELETE on `outbox_probe`"}, {"INSERT, DELETE", ""},
	} {
		_, err := admin.ExecContext(t.Context(),
			fmt.Sprintf("GRANT %s ON %s.outbox_probe TO %s", step.granted, w.database.Name, role))
		w.must(err)

		var warned string
		checker := verify.Checker{
			Store: parts.Of(events.NewStore(pool)),
			Warn:  func(_ string, warnings ...string) { warned += strings.Join(warnings, "") },
		}
		checker.Grants(t.Context(), false, nil)
		if _, missing, found := strings.Cut(warned, "grant it "); found {
			warned = missing
		}
		w.equal("the missing rights", warned, step.missing)
	}
}

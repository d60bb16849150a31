//go:build servers

package simulator

import (
	"database/sql"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
)

func TestServersJobsPostgreSQL(t *testing.T) {
	type generated struct{ *postgres.Store }
	inRealTime(t, jobPlans, 6, engine{
		create: createPostgreSQL(fixtures.Schema("postgresql/payments")),
		newApp: func(w *jobWorld, link string, c *catalogue) *app {
			pool, err := w.pgxPool(link, nil)
			must(w.t, err)
			s := postgres.NewStore(pool)
			c.describe(s)
			return appOf[pgx.Tx](w, struct {
				generated
				*catalogue
			}{generated{s}, c})
		},
	})
}

func TestServersJobsMySQL(t *testing.T) {
	type generated struct{ *mysql.Store }
	inRealTime(t, jobPlans, 6, engine{
		create: createMySQL("mysql/payments"), locksKeys: true,
		newApp: func(w *jobWorld, link string, c *catalogue) *app {
			s := mysql.NewStore(w.pool(link))
			c.describe(s)
			return appOf[*sql.Tx](w, struct {
				generated
				*catalogue
			}{generated{s}, c})
		},
	})
}

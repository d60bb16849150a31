package handlers_test

import (
	"context"
	"database/sql"
	"log/slog"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
)

// A service with several stores binds its handlers to a zero Store, to describe its catalogue.
func TestZeroStoreDescribesTheCatalogue(t *testing.T) {
	scope := func(*http.Request) string { return "caller" }
	onPostgres, onMySQL, onSQLite := new(postgres.Store), new(mysql.Store), new(sqlite.Store)
	for engine, set := range map[string]binding.Set{
		"postgresql": postgres.Handlers{Scope: scope}.Bind(onPostgres),
		"mysql":      mysql.Handlers{Scope: scope}.Bind(onMySQL),
		"sqlite":     sqlite.Handlers{Scope: scope}.Bind(onSQLite),
	} {
		if len(set.Consumers) != 1 || set.Endpoints.Handler(slog.Default(), nil) == nil {
			t.Errorf("%s: got %+v, want a consumer and the endpoints", engine, set)
		}
	}

	onPostgres.Use(passOn[pgx.Tx])
	onMySQL.Use(passOn[*sql.Tx])
	onSQLite.Use(passOn[*sql.Tx])
}

func passOn[Tx any](ctx context.Context, _ Tx, next func(context.Context) error) error {
	return next(ctx)
}

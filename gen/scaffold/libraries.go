package scaffold

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/gomod"
)

// drivers maps the module of a database driver or ORM dialect to its engine.
var drivers = map[string]string{
	"github.com/jackc/pgx/v5": "postgresql", "github.com/lib/pq": "postgresql",
	"modernc.org/sqlite": "sqlite", "github.com/mattn/go-sqlite3": "sqlite",
	"github.com/ncruces/go-sqlite3": "sqlite", "github.com/go-sql-driver/mysql": "mysql",

	"gorm.io/driver/postgres": "postgresql", "gorm.io/driver/mysql": "mysql",
	"gorm.io/driver/sqlite": "sqlite", "github.com/glebarez/sqlite": "sqlite",
	"github.com/jackc/pgx/v4": "postgresql",

	"github.com/uptrace/bun/dialect/pgdialect":     "postgresql",
	"github.com/uptrace/bun/dialect/mysqldialect":  "mysql",
	"github.com/uptrace/bun/dialect/sqlitedialect": "sqlite",
}

// sqlLibraries are modules whose transactions come from database/sql.
var sqlLibraries = []string{
	"gorm.io/gorm", "gorm.io/driver/postgres", "entgo.io/ent", "github.com/jmoiron/sqlx",
	"github.com/uptrace/bun", "github.com/uptrace/bun/dialect/pgdialect",
}

// driverOf returns the PostgreSQL driver that suits the direct requirements of a go.mod:
// "database/sql", or "" for pgx.
func driverOf(goMod []byte) string {
	modules := gomod.Parse(goMod).Requires
	requires := func(module string) bool { return slices.Contains(modules, module) }
	if slices.ContainsFunc(sqlLibraries, requires) ||
		requires("github.com/lib/pq") && !requires("github.com/jackc/pgx/v5") {
		return "database/sql"
	}
	return ""
}

// engineOf returns the engine of the first driver in a go.mod, or "".
func engineOf(goMod []byte) string {
	for _, module := range gomod.Parse(goMod).Requires {
		if engine := drivers[module]; engine != "" {
			return engine
		}
	}
	return ""
}

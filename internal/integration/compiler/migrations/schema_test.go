//go:build servers

package migrations_test

import (
	"archive/zip"
	"context"
	"database/sql"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/migrate"
)

// describe has, for each driver, a query that lists every object of the outbox as text.
var describe = map[string]string{
	"sqlite": `SELECT sql FROM sqlite_schema WHERE tbl_name NOT LIKE 'goose%'
			AND tbl_name <> 'schema_migrations' AND sql IS NOT NULL
		UNION ALL SELECT concat(feature, version, min_compatible) FROM outbox_schema
		UNION ALL SELECT service FROM outbox_meta`,
	"pgx": `WITH c AS (SELECT * FROM pg_class WHERE relname ~ '^(outbox|inbox|job|idempotency)')
		SELECT (relname, relkind, relpersistence, relreplident, reloptions,
			coalesce(relacl, acldefault('r', relowner)),
			pg_get_indexdef(oid), pg_get_viewdef(oid), pg_get_partkeydef(oid))::text FROM c
		UNION ALL SELECT (relname, attnum, attname, atttypid, attnotnull, attidentity, attstorage,
			attcompression, pg_get_expr(adbin, adrelid))::text
			FROM c JOIN pg_attribute ON attrelid = c.oid AND relkind <> 'i'
			LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
		UNION ALL SELECT (conname, pg_get_constraintdef(k.oid))::text
			FROM c JOIN pg_constraint k ON conrelid = c.oid AND contype <> 'n'
		UNION ALL SELECT (regexp_replace(pg_get_functiondef(oid), '(--[^\n]*|\s)+', ' ', 'g'),
			proacl)::text FROM pg_proc WHERE proname ~ '^(outbox|job)'
		UNION ALL SELECT (tgenabled, pg_get_triggerdef(g.oid))::text
			FROM c JOIN pg_trigger g ON tgrelid = c.oid
		UNION ALL SELECT s::text FROM outbox_schema s
		UNION ALL SELECT m::text FROM outbox_meta m`,
}

var commentsAndSpace = regexp.MustCompile(`--.*|\s`)

func TestInstallAndBridgeCreateTheSchemaOfTheSteps(t *testing.T) {
	t.Parallel()
	archive, err := zip.OpenReader("../../release/testdata/unversioned.zip")
	check(t, err)
	defer archive.Close()
	unversioned, err := fs.Sub(archive, "plain")
	check(t, err)

	starts := map[string]fs.FS{"install": fstest.MapFS{}, "bridge": unversioned}
	for _, engine := range []string{"postgresql", "sqlite"} {
		steps, _ := generate(t, engine, "plain", 1000)
		_, want := schemaOf(t, engine, "plain", steps)
		for _, format := range catalogue.MigrationFormats() {
			for name, start := range starts {
				if engine == "sqlite" && name == "bridge" {
					continue // Commit 8041fb7b supported only PostgreSQL.
				}
				t.Run(engine+"/"+format+"/"+name, func(t *testing.T) {
					dir := plan(t, engine, format, start)
					at, got := schemaOf(t, engine, format, dir)
					for _, line := range slices.Concat(got, want) {
						if has := slices.Contains(got, line); has != slices.Contains(want, line) {
							t.Errorf("present: %t: %s", has, line)
						}
					}
					if undo := down[format]; undo != nil && engine == "postgresql" {
						check(t, undo(t.Context(), at, dir))
						check(t, postgresql[format](t.Context(), at, dir))
					}
				})
			}
		}
	}
}

func plan(t *testing.T, engine, format string, start fs.FS) fstest.MapFS {
	result, err := migrate.Plan(migrate.Input{
		Catalogue: &catalogue.Catalogue{
			Service:    "shop/orders",
			Database:   catalogue.Database{Engine: engine, Features: catalogue.Features()},
			Migrations: catalogue.Migrations{Dir: "migrations", Format: format, SQLC: "hide"},
		},
		Dir: start, Combine: true, Display: func(name string) string { return name },
	})
	check(t, err)
	dir := fstest.MapFS{}
	for _, f := range result.Files {
		dir[path.Base(f.Path)] = &fstest.MapFile{Data: f.Data, Mode: 0o600}
	}
	return dir
}

// schemaOf applies migrations to an empty database and describes the result.
func schemaOf(t *testing.T, engine, format string, dir fstest.MapFS) (at string, lines []string) {
	at, driver := fresh(t, engine)
	db, err := sql.Open(driver, at)
	check(t, err)
	defer db.Close()
	tools, dialect := postgresql, goose.DialectPostgres
	if engine == "sqlite" {
		tools, dialect = sqlite, goose.DialectSQLite3
	}
	switch {
	case tools[format] != nil:
		check(t, tools[format](t.Context(), at, dir))
	case format == "goose":
		provider, err := goose.NewProvider(dialect, db, dir)
		check(t, err)
		_, err = provider.Up(t.Context())
		check(t, err)
	default:
		check(t, execUp(t.Context(), db, dir))
	}
	rows, err := db.Query(describe[driver])
	check(t, err)
	defer rows.Close()
	for rows.Next() {
		var line string
		check(t, rows.Scan(&line))
		lines = append(lines, commentsAndSpace.ReplaceAllString(line, ""))
	}
	check(t, rows.Err())
	return at, lines
}

// execUp runs the up statements directly, for formats whose tool has no driver here.
func execUp(ctx context.Context, db *sql.DB, dir fstest.MapFS) error {
	downPart := regexp.MustCompile(`(?s)-+ (migrate:down|create above).*`)
	names, err := dir.Glob("*.sql")
	for _, name := range names {
		_, err := db.ExecContext(ctx, string(downPart.ReplaceAll(dir[name].Data, nil)))
		if err != nil {
			return err
		}
	}
	return err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

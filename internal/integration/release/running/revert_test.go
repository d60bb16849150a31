//go:build unix && servers

package running_test

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // registers the "pgx" driver
	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/executable"
)

const revertedCatalogue = `outboxgen: 1
service: shop/orders
go: {package: events, dir: events}
database: {engine: postgresql}
migrations: {dir: db, format: goose}
events:
  order.placed@1: {doc: An order was placed., topic: orders, payload: {id: uuid}}
`

func TestServersGooseRunsEveryMigrationThroughARevertAndItsReturn(t *testing.T) {
	t.Parallel()
	dir, tool := t.TempDir(), executable.Outboxgen(t, ".")
	run := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, append(cmd.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v:\n%s", args[1:], err, out)
		}
		return string(out)
	}
	write := func(name, text string) {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	db, err := sql.Open("pgx", postgresenv.New(t).URL)
	check(t, err)
	defer func() { _ = db.Close() }()
	// deploy commits the work, applies its migrations, and checks that a table then exists.
	deploy := func(table string) {
		t.Helper()
		run(tool, "generate")
		run("git", "add", "-A")
		run("git", "commit", "-m", table)
		p, err := goose.NewProvider(goose.DialectPostgres, db, os.DirFS(filepath.Join(dir, "db")))
		check(t, err)
		_, err = p.Up(t.Context())
		check(t, err)
		_, err = db.Exec("SELECT FROM " + table)
		check(t, err)
	}
	run("git", "init", "--initial-branch=main")
	run("git", "config", "user.name", "test")
	run("git", "config", "user.email", "test@shop.example")
	write("go.mod", "module shop.example/orders\n")
	write("outbox.yaml", revertedCatalogue)
	deploy("outbox")

	write("outbox.yaml", revertedCatalogue+"relay: {retention: 72h}\n")
	run(tool, "generate")
	write("db/00005_notes.sql", "-- +goose Up\nCREATE TABLE notes ();\n")
	deploy("outbox_sent, notes")

	run("git", "checkout", "-b", "revert")
	run("git", "revert", "--no-edit", "HEAD")
	run("git", "tag", "reverted")
	warnings := run(tool, "check", "--against", "main", "--merge-base")
	if !strings.Contains(warnings, "outboxgen restore --against main") {
		t.Fatalf("got %q, want the command that restores the migrations", warnings)
	}
	run(tool, "restore", "--against", "main")
	deploy("outbox")

	// The team's next migration takes the first free number, as "goose create -s" would.
	files, err := filepath.Glob(filepath.Join(dir, "db", "*.sql"))
	check(t, err)
	write(fmt.Sprintf("db/%05d_refunds.sql", len(files)+1),
		"-- +goose Up\nCREATE TABLE refunds ();\n")
	deploy("refunds")

	run("git", "revert", "--no-commit", "--strategy-option=theirs", "reverted")
	deploy("outbox_sent, notes, refunds")
	if got := run("git", "diff", "--name-only", "HEAD~1"); strings.Contains(got, "\ndb/") ||
		strings.HasPrefix(got, "db/") || !strings.Contains(got, "outbox.yaml") {
		t.Errorf("the change's return must touch the catalogue and no migration, got:\n%s", got)
	}
	run(tool, "check", "--against", "HEAD~1")
}

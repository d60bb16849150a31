//go:build unix && servers

package running_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/executable"
)

const mailModule = "module github.com/outboxgen/outboxgen/internal/integration/release/running/mail"

const gooseCatalogue = `outboxgen: 1
service: shop/mail
go: {package: events, dir: events}
migrations: {dir: db/migrations, format: goose}
types:
  Handlers: {fields: {n: int64}}
jobs:
  mail.send@1: {args: {by: Handlers}}
endpoints:
  mail.create: {scope: caller, route: POST /mails, emits: [mail.send@1]}
database: `

// Package install covers pgx.
func TestServersGooseScaffoldWaitsForItsOwnMigration(t *testing.T) {
	tool := executable.Outboxgen(t, ".")
	pooled := pgbouncerenv.New(t, postgresenv.New(t).URL) + "&default_query_exec_mode=exec"
	for database, url := range map[string]string{
		"{engine: postgresql, driver: database/sql}": pooled,
		"{engine: mysql}": mysqlenv.New(t).DSN,
		"{engine: sqlite}": "file:" + t.TempDir() +
			"/db?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)",
	} {
		dir := t.TempDir()
		env := []string{
			"DATABASE_URL=" + url, "OUTBOXGEN_LOG_FORMAT=json",
			"OUTBOXGEN_LISTEN=127.0.0.1:0", "OUTBOXGEN_API_LISTEN=127.0.0.1:0",
		}
		write := func(name, text string) { check(t, os.WriteFile(dir+name, []byte(text), 0o600)) }
		run := func(code int, args ...string) string {
			cmd := exec.Command(args[0], args[1:]...)
			cmd.Dir, cmd.Env = dir, append(cmd.Environ(), env...)
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != code {
				t.Fatalf("%s: %s: got %v, want code %d:\n%s", database, args[1], err, code, out)
			}
			return string(out)
		}
		write("/go.mod", mailModule)
		write("/outbox.yaml", gooseCatalogue+database)
		run(0, tool, "generate")
		run(0, tool, "init", "--relay", "cmd", "--broker", "none")
		old := buildMail(t, dir)
		for _, want := range []string{"Applied the pending", "No migrations were pending"} {
			if got := run(0, old, "migrate", "--lock-timeout=1m"); !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", database, got, want)
			}
		}

		write("/db/migrations/00100_own.sql", "-- +goose Up\nCREATE TABLE own (n integer);\n")
		next := buildMail(t, dir)
		p := startProcess(t, env, next, "run")
		awaitMatch(t, "00100_own.sql", p.log)
		p.awaitLive("/readyz", "^503 starting: serve, work, waiting for migrations")
		run(1, next, "verify")
		run(0, next, "migrate")
		p.await("/readyz", "^200")
		p.stop()
		run(0, next, "verify")
		run(0, next, "run", "--once")
		rolledBack := startProcess(t, env, old, "run")
		rolledBack.await("/readyz", "^200")
		rolledBack.stop()

		env = append(env, "DATABASE_URL_FILE="+dir+"/missing")
		run(2, next, "verify") // a bad setting is a failure, not a finding
	}
}

// buildMail compiles the program in dir as if dir were this package's subdirectory mail.
func buildMail(t *testing.T, dir string) string {
	replace, file := map[string]string{}, t.TempDir()+"/overlay.json"
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && name != "go.mod" {
			replace["mail/"+name] = dir + "/" + name
		}
		return err
	}))
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	check(t, os.WriteFile(file, overlay, 0o600))
	return goBuild(t, ".", "-overlay", file, "./mail/cmd")
}

func TestServersStoresScaffoldMigratesAndRunsEachStore(t *testing.T) {
	url, dir, tool := postgresenv.New(t).URL, t.TempDir(), executable.Outboxgen(t, ".")
	env := []string{
		"OUTBOXGEN_STORES=a:one=" + url + " b:two=" + url + " c:Three=" + url,
		"OUTBOXGEN_LOG_FORMAT=json", "OUTBOXGEN_LISTEN=127.0.0.1:0",
		"OUTBOXGEN_API_LISTEN=127.0.0.1:0",
	}
	run := func(code int, want string, args ...string) {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, append(cmd.Environ(), env...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("%s: got %v, want code %d and %q:\n%s", args[1:], err, code, want, out)
		}
	}
	for name, text := range map[string]string{
		"/go.mod":      mailModule,
		"/outbox.yaml": gooseCatalogue + "{engine: postgresql}",
	} {
		check(t, os.WriteFile(dir+name, []byte(text), 0o600))
	}
	run(0, "", tool, "generate")
	run(0, "Implement storeOf", tool, "init", "--relay", "cmd", "--broker", "none", "--stores")
	program := buildMail(t, dir)
	run(0, "Store b: Applied the pending", program, "migrate", "--store", "b")
	run(1, "PROBLEM  migrations", program, "verify")
	p := startProcess(t, env, program, "run")
	p.await("/readyz", "^200")
	run(0, "Store c: Applied the pending", program, "migrate")
	run(0, "Store a: No migrations were pending", program, "migrate")
	run(0, "Store c:\nok       migrations", program, "verify")
	p.stop()
}

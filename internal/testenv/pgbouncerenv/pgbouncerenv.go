// Package pgbouncerenv gives tests a PgBouncer in transaction mode, which may give each transaction
// another connection.
package pgbouncerenv

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// patience is the time limit of the start on a busy machine.
const patience = 3 * time.Minute

// New starts PgBouncer in front of the database at a URL, and returns the URL to use instead. It
// ends with the test, or with this process. If the program is not installed, the test is skipped,
// or fails if CI is set.
func New(t testing.TB, database string) string {
	t.Helper()
	path := find(t)
	u, err := url.Parse(database)
	if err != nil {
		t.Fatal(err)
	}
	for range 5 { // another process may take the port first
		port := freePort(t)
		file := filepath.Join(t.TempDir(), "pgbouncer.ini")
		if err := os.WriteFile(file, []byte(config(u, port)), 0o600); err != nil {
			t.Fatal(err)
		}
		pooled := *u
		pooled.Host = net.JoinHostPort("127.0.0.1", port)
		if exited := start(t, path, file); answers(t, pooled.String(), exited) {
			return pooled.String()
		}
	}
	t.Fatal("pgbouncer does not start")
	return ""
}

func find(t testing.TB) (path string) {
	t.Helper()
	// /usr/sbin is not on everybody's PATH.
	for _, name := range []string{"pgbouncer", "/usr/sbin/pgbouncer"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	if ci := os.Getenv("CI"); ci != "" && ci != "0" && ci != "false" && ci != "no" {
		t.Fatal("pgbouncer is not installed, and CI is set: install the package pgbouncer")
	}
	t.Skip("pgbouncer is not installed")
	return ""
}

// config has PgBouncer connect again soon after the server was down; it would wait for 15 s.
func config(u *url.URL, port string) string {
	server := fmt.Sprintf("host=%s port=%s dbname=%s user=%s", u.Hostname(),
		cmp.Or(u.Port(), "5432"), u.Path[1:], u.User.Username())
	if password, ok := u.User.Password(); ok {
		server += " password='" + strings.ReplaceAll(password, "'", "''") + "'"
	}
	server += " connect_query='SET pooler.region = east'"
	return "[databases]\n" + u.Path[1:] + " = " + server + `
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ` + port + `
unix_socket_dir =
auth_type = any
pool_mode = transaction
ignore_startup_parameters = extra_float_digits
default_pool_size = 20
max_client_conn = 200
server_round_robin = 1
server_login_retry = 1
`
}

// start starts PgBouncer, which ends with the test or with this process: a shell waits for the end
// of its standard input.
func start(t testing.TB, path, config string) (exited <-chan struct{}) {
	t.Helper()
	args := []string{"-c", `"$@" & read -r _; kill "$!"; wait`, "sh", path, config}
	if os.Geteuid() == 0 { // PgBouncer refuses to run as root
		args = append(args[:4], "-u", "nobody", config)
	}
	cmd := exec.Command("/bin/sh", args...)
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	gone := make(chan struct{})
	go func() { defer close(gone); _ = cmd.Wait() }()
	t.Cleanup(func() { _ = lifeline.Close(); <-gone })
	return gone
}

func answers(t testing.TB, url string, exited <-chan struct{}) bool {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		conn, err := pgx.Connect(t.Context(), url)
		if err == nil {
			return conn.Close(t.Context()) == nil
		}
		select {
		case <-exited:
			return false
		case <-time.After(10 * time.Millisecond):
		}
	}
	return false
}

func freePort(t testing.TB) string {
	t.Helper()
	port, err := process.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(port)
}

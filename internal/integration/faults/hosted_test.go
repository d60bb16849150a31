//go:build unix && servers

package faults_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// passwordRole is the PostgreSQL role whose password rotates.
const passwordRole = "service"

// mountSecret writes a process's database address to a file, and returns the file's path.
func (w *world) mountSecret(process, address string) string {
	path := filepath.Join(w.dir, process+".secret")
	must(w.T, os.WriteFile(path+".new", []byte(address), 0o600))
	must(w.T, os.Rename(path+".new", path))
	return path
}

// followRotation gives the processes the new password after a while, as a secret manager does.
func (w *world) followRotation(random *rand.Rand, old, password string) string {
	d := breather(random)
	pause(w.Context(), d)
	for _, p := range w.processes {
		address, err := os.ReadFile(filepath.Join(w.dir, p.name+".secret"))
		must(w.T, err)
		w.mountSecret(p.name, strings.Replace(string(address), ":"+old+"@", ":"+password+"@", 1))
	}
	w.awaitRecovery()
	return fmt.Sprint("and the files follow after ", d)
}

// awaitRecovery keeps the next fault, which may replace the connections, from hiding a stall.
func (w *world) awaitRecovery() {
	goal := w.ledger.count(applied) + 50
	w.eventually("events are handled again", func() bool { return w.ledger.count(applied) >= goal })
}

func newPassword(random *rand.Rand) string { return fmt.Sprint("Rotated-", random.Uint64()) }

const allSessions = 1000

func (p *postgres) rotate(w *world, random *rand.Rand) string {
	old := p.password
	p.password = newPassword(random)
	p.exec(w, "ALTER ROLE "+passwordRole+" PASSWORD '"+p.password+"'")
	p.terminate(w, allSessions)
	return w.followRotation(random, old, p.password)
}

// demote makes the primary read-only for a while. Without a pooler, the sessions that open in the
// second half stay read-only, like those that reach a reader through a stale name.
func (p *postgres) demote(w *world, random *rand.Rand) string {
	d := breather(random)
	p.exec(w, "ALTER SYSTEM SET default_transaction_read_only = on")
	p.exec(w, "SELECT pg_reload_conf()")
	pause(w.Context(), d/2)
	alter := fmt.Sprintf("SET TRANSACTION READ WRITE; ALTER DATABASE %q ", p.db.Name)
	if !p.pooled {
		p.exec(w, alter+"SET default_transaction_read_only = on")
		p.terminate(w, allSessions)
	}
	pause(w.Context(), d/2)
	p.exec(w, alter+"RESET default_transaction_read_only")
	p.exec(w, "ALTER SYSTEM RESET default_transaction_read_only")
	p.exec(w, "SELECT pg_reload_conf()")
	w.eventually("new sessions can write", func() bool {
		return holds(w.Context(), p.url(), "current_setting('transaction_read_only') = 'off'")
	})
	for _, process := range w.processes {
		// Producers begin their transactions on the pool, where the runtime does not see them.
		if process.role == "producer" {
			process.kill(w.T)
			process.start(w.T)
		}
	}
	w.awaitRecovery()
	return fmt.Sprint("for ", d)
}

func (m *mysqlServer) exec(w *world, statement string) {
	w.Helper()
	_, err := m.server.Admin.ExecContext(w.Context(), statement)
	must(w.T, err)
}

func (m *mysqlServer) rotate(w *world, random *rand.Rand) string {
	config, err := mysql.ParseDSN(m.db.DSN)
	must(w.T, err)
	old := config.Passwd
	config.Passwd = newPassword(random)
	m.db.DSN = config.FormatDSN()
	m.exec(w, "ALTER USER "+m.db.Name+" IDENTIFIED BY '"+config.Passwd+"'")
	must(w.T, m.server.Disconnect(w.Context(), m.db))
	return w.followRotation(random, old, config.Passwd)
}

func (m *mysqlServer) demote(w *world, random *rand.Rand) string {
	d := breather(random)
	// The setting waits for running statements, which may wait for a lock whose holder it blocks.
	w.eventually("the server is read-only", func() bool {
		conn, err := m.server.Admin.Conn(w.Context())
		must(w.T, err)
		defer func() { _ = conn.Close() }()
		_, err = conn.ExecContext(w.Context(), "SET lock_wait_timeout = 1, GLOBAL read_only = ON")
		_, restored := conn.ExecContext(w.Context(), "SET lock_wait_timeout = DEFAULT")
		must(w.T, restored)
		return err == nil
	})
	pause(w.Context(), d)
	m.exec(w, "SET GLOBAL read_only = OFF")
	w.awaitRecovery()
	return fmt.Sprint("for ", d)
}

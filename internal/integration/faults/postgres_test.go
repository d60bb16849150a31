//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/testenv/pgbouncerenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
)

// postgres is a server of the test's own. Commits of the business survive the death of its
// processes, and what relays settle may be lost with them.
type postgres struct {
	pooled bool // it is behind PgBouncer in transaction mode
	lags   bool // the standby that is promoted lacks the last commits
	plain  bool // nothing is between it and the processes, and little happens to it

	server   *postgresenv.Server
	db       postgresenv.Database
	disk     *disk             // nil if it cannot be filled
	links    []*tcpproxy.Proxy // those that lead to the server
	pooler   string            // the URL of PgBouncer, once it runs
	password string            // of passwordRole, if the processes use that role
}

func openPostgres(w *world, p postgres) *postgres {
	w.Helper()
	config := postgresenv.Config{Settings: map[string]string{
		"synchronous_commit": "on", "wal_writer_delay": "10s", "max_wal_size": "256MB",
		"shared_buffers": "64MB", "wal_recycle": "off", // so that the log needs room all the time
	}}
	if !p.plain {
		p.disk = openDisk(w)
		config.Dir = p.disk.path()
	}
	var err error
	p.server, err = postgresenv.Start(w.Context(), config)
	must(w.T, err)
	w.Cleanup(func() { _ = p.server.Stop() })
	p.db, err = p.server.CreateDatabase(w.Context())
	must(w.T, err)
	if p.server.Private() && !p.plain && !p.pooled {
		must(w.T, p.server.AddPasswordRole(w.Context(), p.db, passwordRole))
		p.password = passwordRole
	}
	p.exec(w, `CREATE UNLOGGED TABLE before_crash (n integer)`)
	p.exec(w, fixtures.Schema("postgresql/plain"))
	return &p
}

func (p *postgres) application() string { return onPostgreSQL }

// url is the database's own.
func (p *postgres) url() string { return p.server.URLOf(p.db) }

// host returns the server's address.
func (p *postgres) host(w *world) string {
	w.Helper()
	u, err := url.Parse(p.url())
	must(w.T, err)
	return u.Host
}

func (p *postgres) address(w *world, process string) string {
	w.Helper()
	u, err := url.Parse(p.url())
	must(w.T, err)
	if p.password != "" {
		u.User = url.UserPassword(passwordRole, p.password)
	}
	query := u.Query()
	query.Set("pool_max_conns", "8")
	query.Set("application_name", process)
	switch {
	case p.pooled:
		if p.pooler == "" {
			upstream := *u
			link, address := w.through("PgBouncer to the database", u.Host)
			p.links, upstream.Host = append(p.links, link), address
			p.pooler = pgbouncerenv.New(w.T, upstream.String())
		}
		pooler, err := url.Parse(p.pooler)
		must(w.T, err)
		query.Set("default_query_exec_mode", "cache_describe")
		_, u.Host = w.through(process+" to PgBouncer", pooler.Host)
	case !p.plain:
		link, address := w.through(process+" to the database", u.Host)
		p.links, u.Host = append(p.links, link), address
	}
	u.RawQuery = query.Encode()
	return u.String()
}

func (p *postgres) look(w *world, f func(db *sql.DB) error) error {
	db, err := sql.Open("pgx", p.url())
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}

// exec runs statements on a connection of their own, in one transaction.
func (p *postgres) exec(w *world, statements string) {
	w.Helper()
	must(w.T, execAt(w.Context(), p.url(), statements))
}

func execAt(ctx context.Context, url, statements string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, statements, pgx.QueryExecModeSimpleProtocol)
	return errors.Join(err, conn.Close(ctx))
}

// holds reports whether a condition is true on a server, which may be down.
func holds(ctx context.Context, url, condition string) (yes bool) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close(ctx) }()
	return conn.QueryRow(ctx, `SELECT `+condition).Scan(&yes) == nil && yes
}

// lead has the processes reach the server at an address, or none.
func (p *postgres) lead(address string) {
	for _, link := range p.links {
		link.Lead(address)
	}
}

func (p *postgres) faults(w *world) []fault {
	faults := []fault{
		{"end sessions of the database", 2, func(random *rand.Rand) string {
			return p.terminate(w, 1+random.IntN(5))
		}},
	}
	if p.server.Own() {
		faults = append(faults, fault{"kill a session of the database", 2,
			func(*rand.Rand) string { return p.crash(w) }})
	} else {
		w.Log("left out, since the server is not the test's own: the death of a session")
	}
	if p.plain {
		return faults
	}
	faults = append(faults, fault{"stop a process in an orderly way, and start it again", 3,
		func(random *rand.Rand) string {
			process := w.processes[random.IntN(len(w.processes))]
			process.stop(w.T)
			process.start(w.T)
			return process.name
		}})
	if !p.server.Private() {
		w.Log("left out, since the server is not a private instance: restarts, a promotion, " +
			"a full disk")
		return faults
	}
	faults = append(faults,
		fault{"restart the database", 2, func(random *rand.Rand) string {
			return p.restart(w, random.IntN(2) == 0)
		}},
		fault{"make the primary read-only", 1,
			func(random *rand.Rand) string { return p.demote(w, random) }},
		fault{"promote a standby", 1, func(*rand.Rand) string { return p.promote(w) }})
	if !p.lags {
		faults = append(faults, fault{"cut the standby off, and promote it", 1,
			func(*rand.Rand) string { return p.cutOffAndPromote(w) }})
	}
	if !p.lags && !p.pooled { // PgBouncer has its own timeouts for a silent server
		faults = append(faults, fault{"silence the primary, and promote a standby", 1,
			func(*rand.Rand) string { return p.silenceAndPromote(w) }})
	}
	if p.password != "" {
		faults = append(faults, fault{"rotate the password", 1,
			func(random *rand.Rand) string { return p.rotate(w, random) }})
	}
	if p.disk != nil {
		faults = append(faults, fault{"fill the disk", 1,
			func(random *rand.Rand) string { return p.fill(w, random) }})
	}
	return faults
}

func (p *postgres) terminate(w *world, sessions int) string {
	p.exec(w, fmt.Sprintf(`SELECT pg_terminate_backend(pid) FROM (
			SELECT pid FROM pg_stat_activity
			WHERE datname = current_database() AND pid <> pg_backend_pid()
			ORDER BY random() LIMIT %d
		) AS victims`, sessions))
	return fmt.Sprint(sessions)
}

// crash ends a session by SIGKILL, as the kernel does when memory is short. The server then ends
// all other sessions and recovers, without what was committed asynchronously just before.
func (p *postgres) crash(w *world) string {
	w.Helper()
	p.exec(w, `INSERT INTO before_crash VALUES (1)`)
	if execAt(w.Context(), p.url(), `COPY (SELECT 1) TO PROGRAM 'kill -9 $PPID'`) == nil {
		w.Fatal("the session goes on")
	}
	w.eventually("the database has recovered", func() bool {
		return holds(w.Context(), p.url(), `NOT EXISTS (SELECT FROM before_crash)`)
	})
	return "and the server recovers"
}

// restart stops the server with all sessions at work, and starts it again.
func (p *postgres) restart(w *world, orderly bool) string {
	w.Helper()
	how, stop := "at once", p.server.Kill
	if orderly {
		how, stop = "in an orderly way", p.server.Shutdown
	}
	must(w.T, stop())
	p.lead("") // connections to a port that nobody has might take it
	must(w.T, p.server.Restart(w.Context()))
	p.lead(p.host(w))
	return how
}

// fill leaves the server no room for a while, either for its tables, so that it refuses to write,
// or for its log besides, so that it ends. Then somebody makes room and restarts it.
func (p *postgres) fill(w *world, random *rand.Rand) string {
	w.Helper()
	d, needs := breather(random), "its tables grow"
	p.disk.fill(w)
	if random.IntN(2) == 0 {
		needs = "its log grows"
		_ = execAt(w.Context(), p.url(), `SELECT pg_switch_wal()`)
	}
	err := execAt(w.Context(), p.url(),
		`CREATE TABLE large AS SELECT repeat(n::text, 1000) FROM generate_series(1, 1000) AS n`)
	if err == nil {
		w.Error("the server has room on a full disk")
	}
	pause(w.Context(), d)
	p.disk.free(w)
	p.restart(w, true)
	return fmt.Sprintf("for %v, while %s: %v", d, needs, err)
}

// promote has a standby follow, kills the primary, and goes on with the standby.
func (p *postgres) promote(w *world) string {
	w.Helper()
	standby := p.startStandby(w, !p.lags)
	w.advance(200)
	if !p.lags {
		p.replacePrimary(w, standby)
		return "which has all commits"
	}

	lost := period{from: p.leaveBehind(w, standby.URLOf(p.db))}
	w.advance(500)
	lost.to = p.replacePrimary(w, standby)
	w.forgotten = append(w.forgotten, lost)
	return fmt.Sprintf("which lacks up to %v", lost.to.Sub(lost.from).Round(time.Millisecond))
}

// startStandby restarts the server, and returns when a new standby follows it.
func (p *postgres) startStandby(w *world, isSynchronous bool) *postgresenv.Server {
	w.Helper()
	must(w.T, p.server.Shutdown())
	p.lead("")
	standby, err := p.server.StartStandby(w.Context(), isSynchronous)
	must(w.T, err)
	w.Cleanup(func() { _ = standby.Stop() })
	w.eventually("the standby follows", func() bool {
		return holds(w.Context(), p.url(), fmt.Sprintf(`EXISTS (SELECT FROM pg_stat_replication
			WHERE state = 'streaming' AND (sync_state = 'sync') = %v)`, isSynchronous))
	})
	p.lead(p.host(w))
	return standby
}

// replacePrimary kills the primary and promotes the standby. It returns the time of the kill.
func (p *postgres) replacePrimary(w *world, standby *postgresenv.Server) (killed time.Time) {
	w.Helper()
	must(w.T, p.server.Kill())
	p.lead("")
	killed = time.Now()
	p.switchTo(w, standby)
	p.lead(p.host(w))
	return killed
}

// switchTo promotes the standby, and removes the killed primary.
func (p *postgres) switchTo(w *world, standby *postgresenv.Server) {
	w.Helper()
	must(w.T, execAt(w.Context(), standby.URLOf(p.db), `SELECT pg_promote()`))
	must(w.T, p.server.Stop())
	p.server = standby
}

// leaveBehind ends the replication to a standby, and returns a time up to which the standby has all
// commits.
func (p *postgres) leaveBehind(w *world, standby string) time.Time {
	w.Helper()
	from := time.Now()
	var position string
	must(w.T, p.look(w, func(db *sql.DB) error {
		return db.QueryRowContext(w.Context(), `SELECT pg_current_wal_lsn()`).Scan(&position)
	}))
	w.eventually("the standby has what was committed before", func() bool {
		return holds(w.Context(), standby, `pg_last_wal_receive_lsn() >= '`+position+`'`)
	})
	must(w.T, execAt(w.Context(), standby, `ALTER SYSTEM RESET primary_conninfo`))
	must(w.T, execAt(w.Context(), standby, `SELECT pg_reload_conf()`))
	w.eventually("the standby follows no longer", func() bool {
		return holds(w.Context(), standby, `NOT EXISTS (SELECT FROM pg_stat_wal_receiver)`)
	})
	return from
}

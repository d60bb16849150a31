//go:build unix && servers

package faults_test

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
)

// mysqlServer is a private MariaDB or MySQL, which each process reaches through a proxy.
type mysqlServer struct {
	server *mysqlenv.Server
	db     mysqlenv.Database
	links  []*tcpproxy.Proxy
}

func openMySQL(w *world, f mysqlenv.Flavour) *mysqlServer {
	w.Helper()
	flags := []string{"--innodb-flush-log-at-trx-commit=1"}
	if f == mysqlenv.MariaDB {
		flags = append(flags, semiSynchronous...)
	}
	server := mysqlenv.Private(w.T, mysqlenv.Config{Flavour: f, Binlog: true, Flags: flags})
	m := &mysqlServer{server: server, db: server.New(w.T)}
	must(w.T, m.db.Run(w.Context(), fixtures.Schema("mysql/plain")))
	return m
}

func (m *mysqlServer) application() string { return onMySQL }

// address gives the two processes of each role different protocols.
func (m *mysqlServer) address(w *world, process string) string {
	link, address := w.through(process+" to the database", m.server.Addr())
	m.links = append(m.links, link)
	return m.db.At(address).With(fmt.Sprint("interpolateParams=", strings.HasSuffix(process, "1")))
}

func (m *mysqlServer) look(_ *world, f func(db *sql.DB) error) error {
	db, err := sql.Open("mysql", m.db.At(m.server.Addr()).With("multiStatements=true"))
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}

func (m *mysqlServer) lead(address string) {
	for _, link := range m.links {
		link.Lead(address)
	}
}

func (m *mysqlServer) delay(d time.Duration) {
	for _, link := range m.links {
		link.Delay(d)
	}
}

func (m *mysqlServer) faults(w *world) []fault {
	faults := []fault{
		{"end sessions of the database", 2, func(*rand.Rand) string {
			must(w.T, m.server.Disconnect(w.Context(), m.db))
			return "all"
		}},
		{"kill the database", 2, func(*rand.Rand) string { return m.restart(w, m.server.Kill) }},
		{"stop the database", 1, func(*rand.Rand) string {
			return m.restart(w, m.server.Shutdown)
		}},
		{"make the primary read-only", 1, func(r *rand.Rand) string { return m.demote(w, r) }},
		{"rotate the password", 1, func(r *rand.Rand) string { return m.rotate(w, r) }},
		{"promote a replica", 1, func(*rand.Rand) string { return m.promote(w) }},
		{"silence the primary, and promote a replica", 1,
			func(*rand.Rand) string { return m.silenceAndPromote(w) }},
	}
	if m.server.Flavour == mysqlenv.MariaDB {
		faults = append(faults, fault{"cut the replica off, and promote it", 1,
			func(*rand.Rand) string { return m.cutOffAndPromote(w) }})
	}
	return faults
}

func (m *mysqlServer) restart(w *world, stop func() error) string {
	w.Helper()
	must(w.T, stop())
	m.lead("") // an outgoing connection could otherwise take the server's port
	must(w.T, m.server.Restart(w.Context()))
	m.lead(m.server.Addr())
	return "and start it again"
}

// promote replaces the primary by a lagging replica, which then reissues sequence numbers that the
// relays have already seen.
func (m *mysqlServer) promote(w *world) string {
	w.Helper()
	replica := m.startReplica(w)
	lost := period{from: time.Now()}
	must(w.T, replica.CatchUp(w.Context()))
	must(w.T, replica.Lag(w.Context()))
	target := w.ledger.count(committed) + 400 // more than six open transactions can hold
	w.eventually("the replica lags", func() bool { return w.ledger.count(committed) > target })
	must(w.T, m.server.Stop())
	m.lead("")
	lost.to = time.Now()
	must(w.T, replica.Promote(w.Context()))
	m.server = replica.Server
	m.lead(m.server.Addr())
	w.forgotten = append(w.forgotten, lost)
	w.advance(200)
	return fmt.Sprintf("which lacks up to %v", lost.to.Sub(lost.from).Round(time.Millisecond))
}

// startReplica returns a replica that has replayed the primary's history.
func (m *mysqlServer) startReplica(w *world) *mysqlenv.Replica {
	w.Helper()
	replica, err := m.server.StartReplica(w.Context())
	must(w.T, err)
	w.Cleanup(func() { _ = replica.Stop() })
	must(w.T, replica.CatchUp(w.Context()))
	return replica
}

// switchTo kills the primary, and promotes the replica.
func (m *mysqlServer) switchTo(w *world, replica *mysqlenv.Replica) {
	w.Helper()
	m.server.Admin.SetMaxIdleConns(0) // closing them after the kill would fail
	must(w.T, m.server.Kill())
	must(w.T, replica.Promote(w.Context()))
	m.server = replica.Server
}

//go:build unix && servers

package faults_test

import (
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

// cutOff is longer than a relay's lease, and than the time that an endpoint gives its commit.
const cutOff = 12 * time.Second

// cutOffAndPromote cuts the synchronous standby off, so that commits wait and are interrupted, and
// then promotes it. Nothing that the standby lacks may have been published, acknowledged or
// answered, so the check allows for no loss.
func (p *postgres) cutOffAndPromote(w *world) string {
	w.Helper()
	standby := p.startStandby(w, true)
	client, db := p.startRequests(w)
	w.advance(200)
	w.eventually("a request is answered", func() bool { return len(client.answered) > 0 })

	p.leaveBehind(w, standby.URLOf(p.db))
	const transactions = `SELECT count(*) FROM truth`
	before := w.count(transactions)
	pause(w.Context(), cutOff/2)
	// A consumer's timeout is longer still. A restart would interrupt its commit in the same way.
	p.exec(w, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE wait_event = 'SyncRep' AND application_name LIKE 'consumer%'`)
	pause(w.Context(), cutOff/2)
	interrupted := w.count(transactions) - before

	p.replacePrimary(w, standby)
	client.check(w, func(key string) bool {
		return holds(w.Context(), standby.URLOf(db), hasOneEffect(key))
	})
	return fmt.Sprint("which lacks ", interrupted, " interrupted commits of producers")
}

// semiSynchronous are MariaDB's flags for the replication that the manual recommends. Commits wait
// only once the primary enables it.
var semiSynchronous = []string{
	"--rpl-semi-sync-slave-enabled=ON", "--rpl-semi-sync-master-wait-point=AFTER_SYNC",
	"--rpl-semi-sync-master-timeout=3600000",
}

// cutOffAndPromote is like that of PostgreSQL, for MariaDB's semi-synchronous replica. MariaDB
// answers KILL by ending a commit's wait, after which other sessions see that commit.
func (m *mysqlServer) cutOffAndPromote(w *world) string {
	w.Helper()
	client, db := m.startRequests(w)
	replica := m.startReplica(w)
	m.exec(w, "SET GLOBAL rpl_semi_sync_master_enabled = ON")
	must(w.T, replica.CatchUp(w.Context())) // with the commits that did not wait
	w.advance(200)
	w.eventually("a request is answered", func() bool { return len(client.answered) > 0 })

	// Only the first commit waits for the replica, and the others queue behind it. The delay makes
	// that a request's commit, which its endpoint then interrupts.
	m.delay(time.Second)
	_, err := replica.Admin.ExecContext(w.Context(), "STOP REPLICA IO_THREAD")
	must(w.T, err)
	w.eventually("a commit waits for the replica", func() bool {
		return countSessions(w, m.server, "Waiting for semi-sync ACK%") > 0
	})
	m.delay(0)
	pause(w.Context(), 2*cutOff) // a request is interrupted, and its retry has time to be answered
	w.eventually("the replica has applied what it received", func() bool {
		return countSessions(w, replica.Server, "%has read all relay log%") > 0
	})

	m.lead("")
	m.switchTo(w, replica)
	m.lead(m.server.Addr())
	promoted := db.At(m.server.Addr()).Open(w.T)
	client.check(w, func(key string) (yes bool) {
		must(w.T, promoted.QueryRowContext(w.Context(), "SELECT "+hasOneEffect(key)).Scan(&yes))
		return yes
	})
	must(w.T, promoted.Close()) // before another fault ends its server
	w.awaitRecovery()
	return "which lacks the commits that waited for it"
}

// countSessions counts the sessions whose state is like a pattern.
func countSessions(w *world, server *mysqlenv.Server, state string) (n int) {
	w.Helper()
	const query = "SELECT count(*) FROM information_schema.processlist WHERE state LIKE ?"
	must(w.T, server.Admin.QueryRowContext(w.Context(), query, state).Scan(&n))
	return n
}

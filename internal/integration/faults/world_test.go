//go:build unix && servers

package faults_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

const patience = 5 * time.Minute // the time limit of what stands still

// database is what the processes share. Its methods fail the test if it does not do what they want.
type database interface {
	// address returns where one more process finds the database.
	address(w *world, process string) string
	// application returns the name of the application that runs on this database.
	application() string
	// look calls f with the database itself, past whatever is between it and the processes.
	look(w *world, f func(db *sql.DB) error) error
	faults(w *world) []fault
}

// broker is what the events travel over. Its methods fail the test if it does not do what they
// want.
type broker interface {
	address(w *world, process string) string
	// unsettled returns how many messages the consumer has still to get or to acknowledge.
	unsettled(w *world) int
	// state says how the consumer is, to somebody who wonders why it stands still.
	state() string
	// messages returns all that was ever published, those of a key in order.
	messages(w *world) []message
	faults(w *world) []fault
}

// world is the installation under test.
type world struct {
	*testing.T
	seed      uint64
	began     time.Time
	dir       string // for logs and the ledger
	ledger    ledger
	database  database
	broker    broker
	processes []*process
	links     []link
	healing   sync.WaitGroup // of what breaks for a while
	forgotten []period       // whose commits the database may have lost
}

// link is a network connection of a process.
type link struct {
	name string
	*tcpproxy.Proxy
}

// period is one of the ledger's clock.
type period struct{ from, to time.Time }

// newWorld has no processes yet. Its logs and its ledger are kept if the test fails.
func newWorld(t *testing.T, seed uint64) *world {
	t.Helper()
	const prefix = "outboxgen-faults-"
	dir, err := tempdir.New(prefix)
	must(t, err)
	w := &world{T: t, seed: seed, began: time.Now(), dir: dir.Join(), ledger: ledger(dir.Join())}
	t.Cleanup(func() {
		if t.Failed() {
			// Under another name, later runs do not take it for what a killed process has left.
			kept := strings.Replace(w.dir, prefix, "outboxgen-failed-", 1)
			t.Logf("to repeat the plan: make test-faults RUN=%s EVENTS=%d SEED=%d\nthe logs of "+
				"the processes and the ledger are in %s", t.Name(), *goal, seed, kept)
			must(t, os.Rename(w.dir, kept))
		}
		must(t, dir.Remove())
	})
	return w
}

// open starts two processes of each role.
func (w *world) open(d database, b broker) {
	w.Helper()
	w.database, w.broker = d, b
	must(w.T, d.look(w, func(db *sql.DB) error {
		_, err := db.ExecContext(w.Context(), tables)
		return err
	}))
	w.Cleanup(func() {
		for _, p := range w.processes {
			_ = p.cmd.Process.Kill()
			<-p.ended
		}
	})
	for _, role := range []string{"relay", "consumer", "producer"} {
		for n := range 2 {
			w.addProcess(role, n+1)
		}
	}
}

// through returns the address of a new proxy to a server, over which a process reaches it.
func (w *world) through(name, target string) (*tcpproxy.Proxy, string) {
	p := tcpproxy.New(w.T, target)
	w.links = append(w.links, link{name, p})
	return p, p.Address()
}

// settle ends the producers, waits until no event is under way, and ends the other processes.
func (w *world) settle() {
	w.Helper()
	w.healing.Wait()
	for _, p := range w.of("producer") {
		p.stop(w.T)
	}
	w.awaitIdle()
	for _, role := range []string{"relay", "consumer"} {
		for _, p := range w.of(role) {
			p.stop(w.T)
		}
	}
	w.checkLogs()
}

// awaitIdle waits until no event is under way. The producers must not be running.
func (w *world) awaitIdle() {
	w.Helper()
	idle := 0
	w.eventually("nothing is under way", func() bool {
		idle++
		if w.count(`SELECT count(*) FROM outbox`) > 0 || w.broker.unsettled(w) > 0 {
			idle = 0
		}
		return idle > 3
	})
}

// checkLogs fails the test if a process has panicked or reported a data race.
func (w *world) checkLogs() {
	w.Helper()
	for _, p := range w.processes {
		log, err := os.ReadFile(p.log)
		must(w.T, err)
		for _, trouble := range []string{"DATA RACE", "panic:", "fatal error:"} {
			if bytes.Contains(log, []byte(trouble)) {
				w.Errorf("%s: %s see %s", p.name, trouble, filepath.Base(p.log))
			}
		}
	}
}

func (w *world) count(query string) (n int) {
	w.Helper()
	must(w.T, w.database.look(w, func(db *sql.DB) error {
		return db.QueryRowContext(w.Context(), query).Scan(&n)
	}))
	return n
}

// progress returns how many events have been enqueued and published so far, roughly: each that has
// an effect has caused another one.
func (w *world) progress() int { return w.ledger.count(committed) + w.ledger.count(applied) }

// advance waits until some more events are committed and handled.
func (w *world) advance(events int) {
	w.Helper()
	goal := w.progress() + events
	w.eventually("events are committed and handled", func() bool { return w.progress() >= goal })
}

// eventually waits for a condition, for as long as events make progress. If they do not, the test
// fails with the state of things.
func (w *world) eventually(what string, condition func() bool) {
	w.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	progress, since := w.progress(), time.Now()
	for ; !condition(); <-tick.C {
		if now := w.progress(); now != progress {
			progress, since = now, time.Now()
		}
		if time.Since(since) > patience {
			w.Fatalf("nothing has happened for %v, and it is not so that %s; %s", patience, what,
				w.state())
		}
	}
}

// state says where events are.
func (w *world) state() string {
	var pending int
	err := w.database.look(w, func(db *sql.DB) error {
		return db.QueryRowContext(w.Context(), `SELECT count(*) FROM outbox`).Scan(&pending)
	})
	return fmt.Sprintf("%d events are in the outbox (%v), %d are committed and %d applied; the "+
		"consumer: %s", pending, err, w.ledger.count(committed), w.ledger.count(applied),
		w.broker.state())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// breather returns how long something is broken: half a second to two.
func breather(random *rand.Rand) time.Duration {
	return 500*time.Millisecond + time.Duration(random.IntN(1500))*time.Millisecond
}

// after mends in the background what is broken now, so that other faults happen meanwhile.
func (w *world) after(d time.Duration, mend func()) {
	w.healing.Go(func() {
		<-time.After(d)
		mend()
	})
}

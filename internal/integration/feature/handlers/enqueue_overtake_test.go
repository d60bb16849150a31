//go:build servers

package handlers_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"
)

// keysOfACall is enough for a contested key to be first, in the middle and last.
const keysOfACall = 3

// followsCommits keeps a transaction open after its enqueues, while rivals enqueue for its keys and
// try to commit. A rival that succeeds must come first in its key. A rival that would have to wait,
// as on MySQL, gives up and is repeated afterwards, so it must come second.
func followsCommits(w *world) {
	rivals := newRivals(w)
	w.overtakeEach(w.eventPaths(), rivals, rivals.eventPaths(), w.takeEvents)
	w.overtakeEach(w.ways().jobs, rivals, rivals.ways().jobs, w.takeJobs)
}

// overtakeEach has each way contest keys with itself, and with the first way, both in one queue and
// in several. Each way gets every position of the key and every kind of transaction, in
// combinations that differ between the ways.
func (w *world) overtakeEach(own []way, r rivals, ofRivals []way, take func() []stored) {
	transactions := w.transactions()
	for turn, kind := range slices.Sorted(maps.Keys(transactions)) {
		want := map[uuid.UUID][]enqueued{}
		for n, y := range own {
			position := (turn + n) % keysOfACall
			contests := []*contest{
				{key: uuid.New(), position: position, holder: y, rival: ofRivals[n]},
				{key: uuid.New(), position: position, holder: y, rival: ofRivals[0]},
				{
					key: uuid.New(), position: position, holder: y, rival: ofRivals[0],
					mixesQueues: true,
				},
			}
			for _, c := range contests { // an unwatched pool orders its writers only within a topic
				c.sharesTopic = w.driver == "mysql"
			}

			w.runContests(transactions[kind], r, contests)
			for _, c := range contests {
				want[c.key] = c.commits
			}
		}
		w.wantOrder("overtaking "+kind, take(), want)
	}
}

// contest is a key for which an open transaction, the holder, and a rival both enqueue.
type contest struct {
	key           uuid.UUID
	position      int // of the key in both calls
	holder, rival way
	mixesQueues   bool // the other entries of each call have types and queues of their own
	sharesTopic   bool

	held    enqueued
	commits []enqueued // in their order
}

func (w *world) runContests(transact func(handler) error, r rivals, contests []*contest) {
	must(w.T, transact(func(t tx) (err error) {
		for _, c := range contests {
			if c.held, err = c.enqueue(t, c.holder, "holder"); err != nil {
				return err
			}
		}
		if err := t.write(); err != nil { // it also sends the events that pgx has deferred
			return err
		}

		var all sync.WaitGroup // MySQL takes a second to refuse each rival
		for _, c := range contests {
			all.Go(func() { w.want("the rival's error", r.tryCommit(c), nil) })
		}
		all.Wait()
		return nil
	}))

	for _, c := range contests {
		isOvertaken := len(c.commits) > 0
		c.commits = append(c.commits, c.held)
		if !isOvertaken {
			must(w.T, r.commit(c, "SET innodb_lock_wait_timeout = DEFAULT"))
		}
	}
}

// enqueue adds entries with different keys and topics. The two sides share only the contested key,
// and not its type. They share its topic only on request.
func (c *contest) enqueue(t tx, y way, side string) (enqueued, error) {
	entries := make([]entry, keysOfACall)
	for n := range entries {
		entries[n] = newEntry(uuid.New())
		entries[n].name, entries[n].topic = side+".made", fmt.Sprint(side, n)
		if c.mixesQueues && n != c.position {
			entries[n].name, entries[n].queue = fmt.Sprint(side, ".other", n), fmt.Sprint(side, n)
		}
	}
	entries[c.position].key = c.key
	if c.sharesTopic {
		entries[c.position].topic = "charges" // as for the generated events
	}

	by := fmt.Sprintf("the %s's %s with the key at index %d", side, y.name, c.position)
	ids, err := y.enqueue(t, entries)
	if err != nil {
		return enqueued{}, fmt.Errorf("%s: %w", by, err)
	}
	return enqueued{ids[c.position], by}, nil
}

// rivals is a second store, whose connections may have other settings.
type rivals struct {
	*world
	shortestWait string // the statement that makes MySQL give up on a lock as soon as it can
}

func newRivals(w *world) rivals {
	r := rivals{world: &world{T: w.T, database: w.database}}
	r.connect(4)
	if w.family == "mysql" {
		r.shortestWait = "SET innodb_lock_wait_timeout = 1"
		if w.count("account WHERE VERSION() LIKE '%MariaDB%'") > 0 {
			r.shortestWait = "SET innodb_lock_wait_timeout = 0"
		}
	}
	return r
}

// tryCommit commits the rival's enqueue, unless MySQL makes it wait for a lock.
func (r rivals) tryCommit(c *contest) error {
	if r.family != "mysql" {
		return r.commit(c)
	}

	err := r.commit(c, r.shortestWait)
	// These are a timeout and a deadlock. With a timeout of 0, MariaDB may also report 1180 for the
	// SKIP LOCKED of a unique job (MDEV-37347).
	for _, gaveUp := range []string{"Error 1205", "Error 1213", "Error 1180"} {
		if strings.Contains(fmt.Sprint(err), gaveUp) {
			return nil
		}
	}
	return err
}

func (r rivals) commit(c *contest, settings ...string) error {
	var result enqueued
	err := r.inOwnTransaction(r.Context(), func(t tx) (err error) {
		if err := t.exec(settings...); err != nil {
			return err
		}
		result, err = c.enqueue(t, c.rival, "rival")
		return err
	})
	if err == nil {
		c.commits = append(c.commits, result)
	}
	return err
}

package simulator

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/twmb/franz-go/pkg/kfake"
)

// failure is the first check that a run broke.
type failure struct{ check, reason string }

// world is one run of a plan.
type world struct {
	t *testing.T
	engine
	settings
	log        *slog.Logger
	ctx        context.Context // ends with the run, or with its first failure
	end        context.CancelFunc
	background sync.WaitGroup
	producing  sync.WaitGroup // the steps that go on after they have returned
	databases  []*database
	network    kfake.VirtualNetwork
	brokers    []string
	enqueueing chan struct{} // keeps events in the order of their commits

	brokerOutage, lostReplies, lostCommits period

	// mu guards the fields below, and all events and lanes. Time must not pass while it is held.
	mu           sync.Mutex
	failure      *failure
	replicas     []*replica
	running      []*replica // includes those that are shutting down
	events       []*event
	lanes        map[string]*lane
	invocations  []*invocation
	open         map[*sql.Tx]*transaction
	isolated     map[outbox.ID]bool // see sqliteStore.BeginAttempt
	broken       map[string]string  // the faults of whole keys
	repairs      map[string]chan struct{}
	alerts       []alert
	calm         time.Time // when the service will have recovered from all upsets
	databaseCalm time.Time // the same for upsets of the database
	paused       time.Time // when the current pause began
	crashed      bool
	parked       bool // a command may have parked messages
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// fail ends the run. The caller holds w.mu.
func (w *world) fail(check, format string, args ...any) {
	if w.ctx.Err() == nil {
		w.failure = &failure{check, fmt.Sprintf(format, args...)}
		w.log.Error("failed", "check", check)
		w.end()
	}
}

// scaled shortens a duration of the plan if it passes in real time.
func (w *world) scaled(d time.Duration) time.Duration {
	if w.simulated {
		return d
	}
	return d / 10
}

// pass lets a duration of the plan pass, and reports whether the run goes on.
func (w *world) pass(d time.Duration) bool { return simulate.Sleep(w.ctx, w.scaled(d)) == nil }

// run runs a plan, and returns nil if it passes all checks.
func run(t *testing.T, e engine, p plan) *failure {
	w := &world{
		t: t, engine: e, settings: p.settings, alerts: readAlerts(t),
		enqueueing: make(chan struct{}, 1), replicas: make([]*replica, p.Replicas),
		lanes: map[string]*lane{}, open: map[*sql.Tx]*transaction{},
		isolated: map[outbox.ID]bool{}, broken: map[string]string{},
		repairs: map[string]chan struct{}{},
	}
	w.log, w.Latency = w.newLogger(), w.scaled(w.Latency)
	w.ctx, w.end = context.WithCancel(t.Context())
	defer w.background.Wait()
	defer w.producing.Wait()
	defer w.end()
	w.setUp()
	for _, s := range p.steps {
		if w.ctx.Err() == nil {
			w.log.Debug("step", "step", s)
			w.do(s)
			w.pass(s.Then)
		}
	}
	w.checkQuiet()
	w.settle()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

func (w *world) setUp() {
	for i := range w.Stores {
		d := &database{name: fmt.Sprint("s", i), connect: w.create(w.t)}
		d.db = w.pool(w.link(d, nil))
		d.store = w.newStore(w, d.db)
		w.databases = append(w.databases, d)
	}
	if !w.Local {
		cluster, err := kfake.NewCluster(
			kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(w.network.Listen))
		must(w.t, err)
		w.t.Cleanup(cluster.Close)
		w.brokers = cluster.ListenAddrs()
	}
	for place := range w.replicas {
		w.start(place, w.Release)
	}
	w.pass(3 * tick) // for the replicas to share the partitions
	w.background.Go(func() {
		for w.pass(tick) {
			w.locked(func() { w.checkLanes(); w.firing() })
		}
	})
}

func (w *world) do(s step) {
	place := s.N % w.Replicas
	switch s.Do {
	case "post", "abort", "delay": // the first of N events has the fault until its key is repaired
		next := cmp.Or(both-s.Versions, v1)
		for range s.N {
			w.post(s, nil)
			s.Fault = ""
			if s.Mixed {
				s.Versions, next = next, s.Versions
			}
		}
		w.postHealthy()
	case "load": // N events a second
		w.producing.Go(func() {
			for i := 0; i < int(s.For.Seconds()) && w.pass(time.Second); i++ {
				for range s.N {
					w.post(s, nil)
				}
			}
		})
	case "correct": // another event under the id of a parked one
		if parked := w.firstParked(s.Key); parked != nil {
			s.Versions = parked.versions
			w.post(s, parked)
		}
	case "break": // all events of the key have the fault
		w.locked(func() { w.broken[s.Key] = s.Fault })
	case "repair":
		w.repair(s.Key)
	case "database", "commits", "broker", "acks":
		w.upset(s.For)
		if s.Do == "database" || s.Do == "commits" {
			w.locked(func() { w.databaseCalm = w.calm })
		}
		map[string]*period{
			"database": &w.databases[s.N%w.Stores].outage, "commits": &w.lostCommits,
			"broker": &w.brokerOutage, "acks": &w.lostReplies,
		}[s.Do].start(w.scaled(s.For))
	case "crash":
		w.upset(0)
		w.locked(func() { w.crashed = true })
		w.replicas[place].crash()
		w.start(place, w.replicas[place].release)
	case "deploy":
		w.upset(0)
		w.start(place, s.Versions)
	case "pause":
		if !w.Local {
			w.pause(s.For)
		}
	case "status":
		w.checkQuiet()
	case "watch":
		if w.simulated {
			w.watch(s)
		}
	default:
		w.command(s)
	}
}

// upset notes trouble of the given length, which may delay any event and repeat its delivery.
func (w *world) upset(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calm = latest(w.calm, time.Now().Add(2*d+recovery))
	for _, e := range w.events {
		e.repeats = true
		if !e.doomed {
			e.ban = nil
		}
	}
}

// post enqueues one event. If original is set, the event is a correction with the same id.
func (w *world) post(s step, original *event) *event {
	w.enqueueing <- struct{}{}
	defer func() { <-w.enqueueing }()
	e := &event{key: s.Key, versions: s.Versions, fault: s.Fault, aborted: s.Do == "abort"}
	e.fate = &fate{id: uuid.Must(uuid.NewV7()), effects: map[outbox.ID]int{}}
	options := []outbox.EnqueueOption{}
	e.due = time.Now()
	if s.Do == "delay" {
		e.due, options = e.due.Add(w.scaled(s.For)), append(options, outbox.After(w.scaled(s.For)))
	}
	w.locked(func() { w.add(e, original) })
	var things []thing
	for _, t := range types {
		if e.versions&versions(t.Version) != 0 {
			things = append(things, thing{version: t.Version, Entity: e.key, N: int64(e.n)})
		}
	}
	tx, err := e.lane.db.Begin()
	if err == nil {
		err = e.lane.store.enqueue(w.t.Context(), tx, things, append(options, outbox.WithID(e.id))...)
		if err != nil || e.aborted {
			err = errors.Join(err, tx.Rollback())
		} else {
			err = tx.Commit()
		}
	}
	w.locked(func() { w.read(err) })
	return e
}

// add gives an event its number and its lane. The caller holds w.mu.
func (w *world) add(e, original *event) {
	e.n = len(w.events)
	name := cmp.Or(e.key, fmt.Sprint(e.n))
	if w.lanes[name] == nil {
		w.lanes[name] = &lane{database: w.databases[int(name[len(name)-1])%w.Stores]}
	}
	e.lane = w.lanes[name]
	if original != nil {
		e.fate, original.corrected, original.ban = original.fate, true, nil
	}
	for _, earlier := range w.events {
		if w.outstanding(earlier) && earlier.lane == e.lane {
			e.ahead++
		} else if w.outstanding(earlier) {
			e.beside++
		}
	}
	// In real time, nothing says when the replicas have finished sharing the partitions.
	e.repeats = time.Now().Before(w.calm) || !w.simulated && w.Replicas > 1
	w.events, e.lane.events = append(w.events, e), append(e.lane.events, e)
	w.noteReleases(e)
}

// postHealthy enqueues an event for a key that never has a fault.
func (w *world) postHealthy() {
	w.post(step{Key: "healthy", Versions: w.replicas[0].release.one()}, nil)
}

func (w *world) firstParked(key string) *event {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeAll()
	for _, e := range w.events {
		if key != "" && e.key == key && !w.ended(e) && len(e.rows) > 0 && !e.rows[0].Blocking {
			return e
		}
	}
	return nil
}

// settle repairs every fault, and follows the advice of status until nothing is left to do.
func (w *world) settle() {
	w.producing.Wait()
	for _, key := range []string{"", "a", "b", "c"} {
		w.repair(key)
	}
	upgraded := false
	round := func() error {
		var unknown bool
		var left []string
		w.locked(func() {
			w.observeAll()
			for _, e := range w.events {
				if !w.ended(e) || len(e.rows) > 0 || e.inOutbox {
					left = append(left, fmt.Sprint(e, " listed as ", e.rows))
					unknown = unknown || e.unknown() && (w.Unknown != "ignore" || e.left) ||
						e.missed != 0 && (e.discarded || e.lane.unsure)
				}
			}
		})
		if unknown && !upgraded { // only a release that handles these events can resolve them
			upgraded = true
			for place := range w.replicas {
				w.do(step{Do: "deploy", N: place, Versions: both})
			}
		}
		problems := w.problems()
		for _, p := range problems {
			w.follow(p)
		}
		if len(left)+len(problems) == 0 || w.ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("status reports %v, and %d events are left: %v",
			problems, len(left), left[:min(len(left), 3)])
	}
	if !w.simulated {
		eventually.Succeeds(w.t, func() error { w.pass(tick); return round() })
		return
	}
	began := time.Now()
	for err := round(); err != nil && w.pass(2*tick); err = round() {
		w.locked(func() {
			work := time.Duration(2*len(w.events)) * w.Latency
			if waited := time.Since(latest(began, w.calm)); waited > 6*time.Minute+work {
				w.fail("resolved", "%v after the repairs, %v", waited, err)
			}
		})
	}
}

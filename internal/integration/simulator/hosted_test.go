package simulator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// hostedFeatures is like features, for the steps that plans with events and with jobs share.
var hostedFeatures = map[string]int{"run-once": 20, "rotation": 15, "move": 50}

// addHosted inserts at most one step of each of the hostedFeatures.
func (c chooser) addHosted(p plan) plan {
	for _, do := range c.among("run-once", "rotation", "move") {
		s := step{Do: do, N: c.IntN(2), For: pick(c, time.Second, time.Minute, time.Minute)}
		p.steps = slices.Insert(p.steps, c.IntN(len(p.steps)), s)
	}
	return p
}

// hostedWorkload is a workload whose plans can have the hostedFeatures.
type hostedWorkload interface {
	// addWork enqueues healthy work for a key.
	addWork(key string)
	// undone returns work that has been due since before the given time, and that nothing holds
	// back, or else nil. The caller holds world.mu.
	undone(before time.Time) any
}

// perform carries out any step of a plan.
func (w *world) perform(s step) {
	switch work, _ := w.workload.(hostedWorkload); s.Do {
	case "run-once":
		w.runOnce(work, s.For)
	case "rotation":
		w.rotateCredentials(work, s)
	case "move":
		w.moveData(work)
	case "filter":
		w.selectNothing(s)
	default:
		w.workload.do(s)
	}
}

func (w *world) addWork(key string) {
	w.post(step{Key: key, Versions: w.replica(0).release.one()}, nil)
}

func (w *world) undone(before time.Time) any {
	w.observeAll()
	for _, e := range w.events {
		if e.due.Before(before) && w.outstanding(e) && !slices.ContainsFunc(e.lane.events,
			func(e *event) bool { return e.failures+e.refusals > 0 || e.missed != 0 || e.left }) {
			return e
		}
	}
	return nil
}

func (w *jobWorld) addWork(key string) { w.do(step{Do: "enqueue", Kind: "keyed", Key: key, N: 1}) }

func (w *jobWorld) undone(before time.Time) any {
	w.observeJobs()
	for _, j := range w.jobs {
		waits := w.pauses[j.queue()].until.After(before) || j.contested ||
			slices.ContainsFunc(w.jobs, func(other *job) bool {
				return other != j && other.row.State.Unfinished() && other.sharesKey(j)
			})
		if j.row.State == jobs.StateReady && j.started == 0 && j.due.Before(before) && !waits {
			return j
		}
	}
	return nil
}

// scaleToZero stops every replica, calls f, and starts the replicas again.
func (w *world) scaleToZero(f func()) {
	w.stopAll()
	if w.ctx.Err() == nil {
		f()
	}
	w.upset(0)
	for place := range w.Replicas {
		w.start(place, w.replica(place).release)
	}
}

func (w *world) stopAll() {
	for left := 1; left > 0 && w.pass(time.Second); {
		w.upset(0)
		w.locked(func() {
			left = len(w.running)
			for _, r := range w.running {
				r.stop()
			}
		})
	}
}

// runOnce replaces the replicas with one run that has a time limit.
func (w *world) runOnce(work hostedWorkload, limit time.Duration) {
	w.scaleToZero(func() {
		w.upset(limit)
		work.addWork("healthy")
		w.pass(time.Second)
		began, result := time.Now(), make(chan error, 1)
		w.startWith(0, w.replica(0).release, func(ctx context.Context, c service.Config) error {
			limited, cancel := context.WithCancel(ctx)
			defer cancel()
			defer time.AfterFunc(w.scaled(limit), cancel).Stop()
			result <- service.RunOnce(limited, c)
			<-ctx.Done()
			return nil
		})
		r := w.replica(0)
		err := <-result
		w.log.Debug("ran once", "error", err)
		w.locked(func() {
			switch left := work.undone(began); {
			case r.alive.Err() != nil, errors.Is(err, service.ErrWorkRemains):
			case errors.Is(err, errLost): // the run reports an injected fault that it met
			case err != nil:
				w.fail("run-once", "the run failed: %v", err)
			case left != nil && w.simulated:
				w.fail("run-once", "the run reported that no work remains, but left %v", left)
			}
		})
	})
}

var brokerLogin = plain.Auth{User: "service", Pass: "password"}

var errRejected = errors.New("password authentication failed (SQLSTATE 28P01)")

// checkLogin is service.Config.CheckLogin.
func (w *world) checkLogin(context.Context) error {
	if w.databaseRejects.active() {
		return errRejected
	}
	return nil
}

// rotateCredentials changes the password of the database or the broker some time before the
// replicas get the new one. Connections to the database stay open, and those to the broker are cut.
func (w *world) rotateCredentials(work hostedWorkload, s step) {
	const length = 80 * time.Second
	server, rejects := "database", &w.databaseRejects
	w.upset(length)
	// A replica stops if the broker rejects it as it starts, and real time gives no start a limit.
	if s.N == 1 && len(w.brokers) > 0 && w.simulated {
		server, rejects = "broker", &w.brokerRejects
		w.upset(recovery + length)
		w.pass(recovery)
		w.brokerOutage.start(2 * tick)
	} else {
		w.locked(func() { w.databaseCalm = w.calm })
	}
	rejects.start(w.scaled(length))
	first := w.replica(0)
	work.addWork("healthy")
	if !w.pass(length-time.Second) || !w.simulated {
		return
	}
	if first.alive.Err() == nil && !first.isRejectedBy(server) {
		w.locked(func() { w.fail("visible", "no gauge shows that the %s rejects logins", server) })
	}
	w.pass(recovery)
	for _, p := range w.problems() {
		if strings.Contains(p.Reason, "rejects its credentials") && first.alive.Err() == nil {
			w.locked(func() { w.fail("quiet", "long after a rotation, status has %v", p) })
		}
	}
}

func (r *replica) isRejectedBy(server string) bool {
	for _, value := range r.gauges.Range {
		m := value.(metrics.Measurement)
		if m.Metric == metric.CredentialsRejected && m.LabelValues[0] == server {
			return m.Value == 1
		}
	}
	return false
}

// setSequences returns a statement that gives all sequences of outboxgen's tables a value.
func setSequences(value string) string {
	return "SELECT setval(oid, " + value + ") FROM pg_class " +
		"WHERE relkind = 'S' AND relname NOT LIKE 'effect%'"
}

// moveData stages a logical cut-over after which the writers resume before the repair.
func (w *world) moveData(work hostedWorkload) {
	if w.databases[0].url == "" { // only PostgreSQL keeps its counters apart from the tables
		return
	}
	w.reached.add("move")
	write := func() {
		for _, key := range []string{"a", "b", "healthy"} {
			work.addWork(key)
		}
	}
	w.producing.Wait()
	w.scaleToZero(func() {
		write()
		for _, d := range w.databases {
			_, err := d.db.Exec(setSequences("1"))
			must(w.t, err)
		}
		write()
		eventually.True(w.t, "the repair gets its locks", func() bool {
			_, ok := w.change("sequences")
			return ok
		})
	})
}

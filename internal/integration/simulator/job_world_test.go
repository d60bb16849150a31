package simulator

import (
	"context"
	"fmt"
	"strings"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// jobWorld is the workload of jobs, schedules and endpoints.
type jobWorld struct {
	*world
	jobSettings
	operator *app // it has no faults, and also enqueues

	// world.mu guards the fields below, and all jobs, calls and requests.
	apps      []*app
	jobs      []*job
	calls     []*call // those that are running
	writes    []*write
	requests  []*request
	rows      map[outbox.ID]jobs.Status
	unlisted  int64 // the checks ignore the jobs up to this seq
	clock     moment
	pauses    map[string]pause       // the last one of each queue, and of the schedule
	starts    map[string][]time.Time // by queue
	full      map[string]time.Time   // when each queue last lacked room for another job
	congested time.Time              // until when a handler may hold SQLite's write lock
	expired   time.Time              // when expireLeases was last called
	troubled  bool                   // status has had a reason to report something
	timetable
}

func newJobWorld(base *world, s jobSettings) *jobWorld {
	if !base.simulated { // on a busy machine, a job could die and be deleted unobserved
		s.DeadRetention = 0
	}
	s.TTL = base.scaled(s.TTL)
	return &jobWorld{
		world: base, jobSettings: s, apps: make([]*app, base.Replicas), pauses: map[string]pause{},
		starts: map[string][]time.Time{}, full: map[string]time.Time{},
		began: time.Now(), ticks: map[int64]tickState{},
	}
}

func (w *jobWorld) setUp() {
	d := &database{address: w.create(w.t)}
	d.db = w.pool(w.link(d, nil))
	w.databases = []*database{d}
	w.operator = w.openApp(nil)
	for place := range w.replicas {
		w.start(place, 0)
	}
	w.pass(time.Second)
	w.background.Go(func() {
		for w.pass(tick) {
			w.locked(w.checkJobs)
		}
	})
}

// pause is the time during which a queue or the schedule was paused.
type pause struct {
	from, until time.Time
}

func (p pause) active() bool {
	return time.Now().Before(p.until)
}

// quiesce waits, in simulated time, until the replicas have nothing to do at the present instant.
// A command then finds the jobs as the checks have just seen them.
func (w *jobWorld) quiesce() {
	if w.simulated {
		synctest.Wait()
	}
}

func (w *jobWorld) do(s step) {
	w.quiesce()
	switch s.Do {
	case "enqueue":
		w.produce(s)
	case "cancel", "replace", "reschedule":
		w.transact(s, func(ctx context.Context, tx any) error { return w.changeInTx(ctx, tx, s) })
	case "request":
		w.send(s)
	case "repair":
		w.repairJobs(s.Key)
	case "database", "commits":
		w.interrupt(s)
		w.locked(w.observeJobs)
	case "expire":
		w.expireLeases()
	case "crash":
		w.crashRunner(w.replica(s.N % w.Replicas))
	case "deploy":
		w.world.do(s)
	case "pause":
		w.pauseJobs(s)
	case "tick":
		w.extraTick()
	case "status":
		w.checkQuiet()
	case "watch crashes":
		w.watchCrashes(s)
	case "watch":
		if w.simulated {
			w.reached.addWhere(map[string]bool{"watch": true, "crowd": s.N > 0})
			w.watchJob(s)
		}
	default:
		w.jobCommand(s)
	}
	if w.Wakeups {
		w.locked(func() {
			for _, a := range w.apps {
				parts.Of(a.store).Doorbell.RingAll()
			}
		})
	}
}

// crashRunner crashes a replica, which may cost any stored job one attempt.
func (w *jobWorld) crashRunner(r *replica) {
	w.locked(func() {
		for _, j := range w.jobs {
			j.crashes++
		}
	})
	w.crash(r)
}

// expireLeases ends the leases without the knowledge of their runners, as if those had been frozen.
func (w *jobWorld) expireLeases() {
	w.upset(0)
	w.locked(func() { w.databaseCalm, w.expired = w.calm, time.Now() })
	w.locked(w.observeJobs)
	w.transact(step{}, func(ctx context.Context, tx any) error {
		return wrap(tx).exec(ctx,
			"UPDATE job SET available_at = created_at WHERE state = 'running'")
	})
}

func (w *jobWorld) repairJobs(key string) {
	w.locked(func() {
		for _, j := range w.jobs {
			if j.By == key {
				j.fault = ""
			}
		}
	})
	w.repair(key)
}

// settle repairs every fault, and follows the advice of status until nothing is left to do.
func (w *jobWorld) settle() {
	w.producing.Wait()
	for _, key := range []string{"a", "b", "c"} {
		w.repairJobs(key)
	}
	if w.simulated {
		began := time.Now()
		for err := w.resolve(); err != nil && w.pass(2*tick); err = w.resolve() {
			w.locked(func() {
				if waited := time.Since(latest(began, w.calm)); waited > 10*time.Minute {
					w.fail("resolved", "%v after the repairs, %v", waited, err)
				}
			})
		}
	} else {
		eventually.Succeeds(w.t, func() error { w.pass(tick); return w.resolve() })
	}
	w.repeatRequests()
}

// resolve is one round of settle. Its error describes the work that is left.
func (w *jobWorld) resolve() error {
	problems := w.problems()
	for _, p := range problems {
		if queue, ok := strings.CutPrefix(p.Command, "jobs replay --queue "); ok {
			w.do(step{Do: "jobs replay", With: "queue", Key: queue})
			w.do(step{Do: "jobs discard", With: "duplicates"})
		}
	}
	w.do(step{Do: "jobs run-now", With: "widened"})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeJobs()
	left := w.jobsWhere(func(j *job) bool {
		return j.committed > 0 && (j.row.State.Unfinished() || !w.isCovered(j) || w.owesHook(j) ||
			j.row.State == jobs.StateDead && !j.row.Cancelled && !j.answered)
	})
	ticks := w.owedTicks()
	if len(left)+len(ticks) == 0 && (len(problems) == 0 || !w.simulated) || w.ctx.Err() != nil {
		return nil
	}
	backlog, _ := jobs.OperatorOf(w.operator.store).Count(w.ctx, 0) // only to describe the failure
	return fmt.Errorf("status reports %v of %+v; the ticks %v and %d jobs are left: %v",
		problems, backlog, ticks, len(left), left[:min(len(left), 3)])
}

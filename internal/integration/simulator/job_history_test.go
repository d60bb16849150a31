package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// moment orders what the checks have seen, even within one simulated instant. Zero means never.
type moment int

func (w *jobWorld) now() moment {
	w.clock++
	return w.clock
}

// job is what the checks know of one enqueue.
type job struct {
	task
	tenant      string // in the context of its enqueue
	id          outbox.ID
	with, fault string
	via         string // as in its step
	header      string // the value of the header by
	chosenID    outbox.ID
	at          time.Time     // that its enqueue asks for
	delay       time.Duration // from its enqueue until at
	window      time.Time     // of the kind period
	parent      *job          // whose handler enqueued it
	duplicate   bool          // as the enqueue reported
	contested   bool          // it was stored beside a twin, so a runner may have to admit it
	row         jobs.Status

	began, committed moment // the enqueue
	resumed          moment // when its transaction continued, after an overlapping one had ended
	started, done    moment // the last call, and the job's completion
	doneAfter        time.Time
	declined         bool // the job's answer is a jobs.Failure
	returned         bool // a handler has succeeded without a transaction
	inDoubt          bool // a call has ended with neither a refusal nor a snooze
	cursor           int

	earliest, due time.Time // the next call may start, and should start
	rescheduled   time.Time // the due time that a caller last chose
	excused       time.Time // when the job last had a reason to wait
	waived        bool      // the work may stay undone, after a death or cancellation of any twin
	cancellable   bool      // a cancellation may have selected it
	discarded     bool
	replaying     bool // a command is replaying it
	replayedAt    time.Time
	replays       int
	hookCalls     int
	allHooks      int  // the calls that have committed
	answered      bool // by its hook
	life
}

// life is the part of a job's history that a replay resets.
type life struct {
	failedAt  time.Time
	hasty     int // the retries in a row that came almost at once
	failures  int
	refused   bool // a failure was permanent
	crashes   int
	poisoned  bool // the latest attempt was to crash its runner
	refunds   int  // how often the job has repeated its last attempt
	unsure    bool // trouble with the database may have cost attempts or the lease
	cancelled moment
	stopBy    time.Time // when the handler must know of the cancellation
	withdrawn bool      // by CancelTx or ReplaceTx
	diedAt    time.Time
	hooks     int
	stuck     bool // a replay left it dead
}

func (j *job) String() string {
	return fmt.Sprintf("job %d (%s %s, listed as %q with %d attempts and the error %q)",
		j.N, j.Kind, j.By, j.row.State, j.row.Attempts, j.row.Error)
}

func (j *job) dead() bool    { return !j.diedAt.IsZero() }
func (j *job) waiting() bool { return j.live() && j.row.State != jobs.StateRunning }

// dying reports whether only the job's hook is left to run.
func (j *job) dying() bool { return strings.HasPrefix(j.row.Error, "waiting for its OnDead hook") }

// live reports whether a change in a transaction can select the job.
func (j *job) live() bool {
	return j.row.State.Unfinished() && !j.row.Cancelled &&
		(!j.dying() || j.row.State == jobs.StateRunning)
}

func (j *job) isTwin(other *job) bool {
	return j != other && j.Kind == other.Kind && j.By == other.By && j.unique() != "" &&
		j.window.Equal(other.window)
}

func (j *job) sharesKey(other *job) bool {
	return j != other && j.By == other.By && j.key() != "" && other.key() != ""
}

// precedes reports whether j is known to have been committed before the other job.
func (j *job) precedes(other *job) bool {
	return !j.duplicate && j.committed > 0 && j.committed < max(other.began, other.resumed) ||
		j.began == other.began && j.N < other.N // in one call of EnqueueMany
}

func (w *jobWorld) jobsWhere(f func(*job) bool) (found []*job) {
	for _, j := range w.jobs {
		if f(j) {
			found = append(found, j)
		}
	}
	return found
}

// waive notes that the work of j may stay undone, with that of the twins that j may stand for.
func (w *jobWorld) waive(j *job) {
	for _, twin := range append(w.jobsWhere(j.isTwin), j) {
		twin.waived = true
	}
}

// write is a row of the table effect. Every transaction of the application adds one, from which the
// checks learn whether the transaction committed.
type write struct {
	committed bool
	onCommit  func() // called with w.mu held
}

func (w *jobWorld) insert(ctx context.Context, tx any, onCommit func()) error {
	w.mu.Lock()
	n := len(w.writes)
	w.writes = append(w.writes, &write{onCommit: onCommit})
	w.mu.Unlock()
	return wrap(tx).exec(ctx, fmt.Sprintf("INSERT INTO effect (invocation) VALUES (%d)", n))
}

// write is insert as a repository would do it, if the plan says so. It then joins the transaction
// twice, and the second call fails after a nested call has succeeded.
func (w *jobWorld) write(ctx context.Context, a *app, tx any, onCommit func()) error {
	if !w.Atomically {
		return w.insert(ctx, tx, onCommit)
	}
	join := func(ctx context.Context, onCommit func()) error {
		return a.atomically(ctx,
			func(ctx context.Context, tx any) error { return w.insert(ctx, tx, onCommit) })
	}
	if err := join(ctx, onCommit); err != nil {
		return err
	}
	err := a.atomically(ctx, func(ctx context.Context, _ any) error {
		err := join(ctx, func() { w.fail("once", "a failed call of Atomically left a write") })
		return cmp.Or(err, errAborted)
	})
	if errors.Is(err, errAborted) {
		return nil
	}
	return cmp.Or(err, errors.New("the function's error was lost"))
}

func (w *jobWorld) readWrites() {
	w.eachEffect(w.databases[0], func(n int64) {
		if written := w.writes[n]; !written.committed {
			written.committed = true
			written.onCommit()
		}
	})
}

// observeJobs notes and checks the state of every job. It reads the writes both before and after
// the list, to know what the list must show and what it may show. The caller holds w.mu.
func (w *jobWorld) observeJobs() {
	w.readWrites()
	listed := w.now()
	w.rows = map[outbox.ID]jobs.Status{}
	unlisted := jobs.Filter{After: w.unlisted}
	for row, err := range jobs.OperatorOf(w.operator.store).List(w.ctx, unlisted) {
		if !w.read(err) {
			return
		}
		w.rows[row.ID] = row
	}
	w.readWrites()
	for _, j := range w.jobs {
		j.row = w.rows[j.id]
		j.unsure = j.unsure || w.isShaky()
		if j.committed > 0 && j.committed < listed {
			w.checkRow(j, listed)
		}
	}
}

// isShaky reports whether any statement may fail and any lease may be lost at present.
func (w *jobWorld) isShaky() bool { return !w.simulated || time.Now().Before(w.databaseCalm) }

// revive notes that a dead job has shown signs of life.
func (w *jobWorld) revive(j *job) {
	if !j.replaying {
		w.fail("command", "%v was dead, and no command has replayed it", j)
	}
	j.life, j.replaying, j.excused = life{unsure: w.isShaky()}, false, time.Now()
	if j.started > 0 || !w.calm.IsZero() {
		j.earliest = time.Time{}
	}
}

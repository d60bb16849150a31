package simulator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const snoozeDelay = 20 * time.Second

// call is a call of a job's handler.
type call struct {
	ctx       context.Context
	app       *app
	job       *job
	started   moment
	timeout   time.Duration
	fault     string
	repaired  <-chan struct{}
	completed bool
	failed    bool // the writes of its completing transaction must not commit
}

// active reports whether the handler has reason to believe that it still holds the job.
func (c *call) active() bool {
	return !c.completed && c.ctx.Err() == nil && c.app.replica.alive.Err() == nil
}

// attempt checks and records a call of a handler.
func (w *jobWorld) attempt(
	ctx context.Context, a *app, info jobs.Info, args jobs.Args, run func(*call) error,
) (err error) {
	w.mu.Lock()
	w.observeJobs()
	j := w.jobs[args.(task).N]
	w.checkTenant(ctx, j, j.tenant)
	c := &call{
		ctx: ctx, app: a, job: j, started: w.now(), timeout: w.scaled(jobTimeout),
		fault: j.fault, repaired: w.repairOf(j.By),
	}
	if slices.Contains(w.InTx, j.Kind) {
		c.timeout = txTimeout
	}
	w.log.Debug("handler", "job", j, "attempt", info.Attempt, "fault", c.fault)
	// A job that crashes a busy runner gets its last attempt back, at most twice.
	if j.poisoned && info.Attempt == w.Attempts && j.failures == w.Attempts && j.refunds < 2 {
		j.failures--
		j.refunds++
	}
	j.poisoned = c.fault == "poison"
	if c.active() {
		w.checkStart(c, info)
	}
	if j.fault == "flaky" || j.fault == "frozen" {
		j.fault = ""
	}
	j.id, j.started = info.ID, c.started
	w.calls, w.troubled = append(w.calls, c), w.troubled || c.fault != ""
	w.reached.add(c.fault)
	w.noteBusy(j)
	w.mu.Unlock()
	err = errBroken // if run panics
	defer w.locked(func() { w.noteOutcome(c, err) })
	return run(c)
}

// noteOutcome applies the manual's table of outcomes. The caller holds w.mu.
func (w *jobWorld) noteOutcome(c *call, err error) {
	j, cause := c.job, context.Cause(c.ctx)
	w.log.Debug("outcome", "job", j.N, "error", err, "cause", cause)
	w.noteBusy(j)
	w.calls = slices.DeleteFunc(w.calls, func(other *call) bool { return other == c })
	j.inDoubt = j.inDoubt || cause != nil || c.fault != "snooze" && c.fault != "permanent"
	switch {
	case c.fault == "poison":
		j.failures++
	case err == nil, errors.As(err, new(jobs.Failure)), c.app.replica.alive.Err() != nil:
	case cause == jobs.ErrLeaseLost && !j.unsure:
		w.fail("attempts", "%v lost its lease in a healthy service", j)
	case j.unsure:
		j.due = latest(j.due, time.Now().Add(maxBackoff))
	case cause == jobs.ErrShutdown, cause == jobs.ErrCancelled:
	case c.fault == "snooze":
		j.due = time.Now().Add(snoozeDelay)
		j.earliest = j.due
	default:
		j.failures++
		j.refused = c.fault == "permanent" || c.fault == "rollback"
		j.failedAt = time.Now()
		j.due = time.Now().Add(min(w.Backoff<<min(j.failures+j.crashes-1, 8), maxBackoff))
	}
}

// wait lets a handler work for d, or until its fault is repaired.
func (c *call) wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-c.repaired:
	case <-ctx.Done():
	case <-c.app.replica.alive.Done():
		return errLost
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
		<-ctx.Done() // a repair at the very deadline must not hide the timeout from the checks
	}
	return ctx.Err()
}

func (w *jobWorld) runInTx(c *call, tx any) error {
	if c.fault == "hang" {
		w.locked(func() { w.congested = time.Now().Add(txTimeout + slack) })
		if w.simulated { // other processes carry on, so that commands take no time
			if err := wrap(tx).exec(c.ctx, suspend); err != nil {
				return err
			}
		}
		if err := c.wait(c.ctx, time.Hour); err != nil {
			return err
		}
	}
	return w.complete(c.ctx, c, tx)
}

func (w *jobWorld) runOutsideTx(c *call, attempt *jobs.Attempt) error {
	j, ctx, work := c.job, c.ctx, w.Work
	switch c.fault {
	case "slow":
		work = lease + 2*tick
	case "hang":
		work = time.Hour
	case "frozen": // it ignores its context, and tries to complete after losing the lease
		ctx, work = context.WithoutCancel(ctx), jobTimeout+lease+2*tick
		w.locked(func() { j.unsure = true })
		defer w.locked(func() { j.unsure = true }) // the job may have been replayed meanwhile
	}
	if j.with == "checkpoints" {
		if err := w.checkpoint(c, attempt); err != nil {
			return err
		}
	}
	if err := c.wait(ctx, w.scaled(work)); err != nil {
		return err
	}
	if c.fault == "snooze" || c.fault == "permanent" { // the other system has done nothing
		return w.errorOf(c.fault)
	}
	if j.with == "bare" && (c.fault == "" || c.fault == "slow") {
		w.locked(func() { j.returned, j.doneAfter = true, time.Now() })
		return nil
	}
	return attempt.Complete(ctx,
		func(tx any) (any, error) { return j.task, w.complete(ctx, c, tx) })
}

// checkpoint commits one more part of a job's work. The cursor has a character for each part.
func (w *jobWorld) checkpoint(c *call, attempt *jobs.Attempt) error {
	cursor := attempt.Info.Cursor + "."
	return attempt.Checkpoint(c.ctx, cursor, func(tx any) error {
		w.locked(func() { w.checkMiddleware(tx, c.job, c.job.tenant) })
		return w.write(c.ctx, c.app, tx, func() {
			c.job.cursor++
			if c.job.cursor != len(cursor) {
				w.fail("once", "%v committed part %d as part %d", c.job, len(cursor), c.job.cursor)
			}
		})
	})
}

// complete runs in the transaction that completes a job. It writes first, so that a failure has
// something to roll back.
func (w *jobWorld) complete(ctx context.Context, c *call, tx any) error {
	j, at := c.job, time.Now()
	w.locked(func() {
		c.failed = true
		w.checkMiddleware(tx, j, j.tenant)
	})
	err := w.write(ctx, c.app, tx, func() { w.checkCompletion(c, at) })
	if err == nil && j.with == "chain" {
		err = w.enqueue(ctx, c.app, tx, step{Kind: j.Kind, Key: j.By}, j)
	}
	if err != nil {
		return err
	}
	switch c.fault {
	case "fail", "flaky", "permanent", "snooze":
		return w.errorOf(c.fault)
	case "panic":
		panic(errBroken)
	case "poison":
		w.crashRunner(c.app.replica)
		return errLost
	case "rollback":
		return cmp.Or(wrap(tx).Rollback(ctx), errBroken)
	case "decline":
		err = refusal{}
		if j.Kind == "finish" {
			err = declined(j.N)
		}
	}
	w.locked(func() { c.failed = false })
	return err
}

func (w *jobWorld) errorOf(fault string) error {
	switch fault {
	case "permanent":
		return outbox.Permanent(errBroken)
	case "snooze":
		return jobs.Snooze(w.scaled(snoozeDelay))
	}
	return errBroken
}

// refusal is a jobs.Failure that belongs to no endpoint.
type refusal struct{}

func (refusal) Error() string      { return "refused" }
func (refusal) JobFailure() []byte { return []byte(`"refused"`) }

// checkCompletion checks a completing transaction that has committed. The caller holds w.mu.
func (w *jobWorld) checkCompletion(c *call, at time.Time) {
	j := c.job
	switch {
	case c.failed:
		w.fail("once", "%v kept the writes of a failed attempt", j)
	case j.done > 0:
		w.fail("once", "%v completed twice", j)
	case w.startsAtOnce() && j.started != c.started && !w.expired.After(at.Add(-slack)):
		w.fail("once", "%v was completed by an attempt that had lost its lease", j)
	case j.dead() || j.allHooks > j.replays || j.answered:
		w.fail("once", "%v completed after its death", j)
	}
	j.done, j.doneAfter, j.declined = w.now(), at, c.fault == "decline"
	c.completed = true
	w.checkWindow(j)
}

// onDead is the hook of every job. For a job with the variation "hook", every other call fails.
func (w *jobWorld) onDead(ctx context.Context, a *app, tx any, t task, death jobs.Death) error {
	w.mu.Lock()
	j, at := w.jobs[t.N], time.Now()
	w.log.Debug("hook", "job", j, "death", death)
	w.checkTenant(ctx, j, j.tenant)
	w.checkMiddleware(tx, j, j.tenant)
	j.hookCalls++
	fails, answers := j.with == "hook" && j.hookCalls%2 == 1, w.Answers && j.Kind == "finish"
	w.reached.addWhere(map[string]bool{"hooks": true, "answers": answers})
	if fails || j.unsure {
		j.due = latest(j.due, time.Now().Add(time.Minute))
	}
	w.mu.Unlock()
	err := w.write(ctx, a, tx, func() {
		j.hooks++
		j.allHooks++
		switch {
		case fails:
			w.fail("hook", "%v kept the writes of a failed hook", j)
		case j.allHooks > j.replays+1 || w.simulated && j.hooks > 1:
			w.fail("hook", "the hook of %v committed twice for one death", j)
		case j.done > 0 || w.simulated && j.withdrawn:
			w.fail("hook", "the hook ran for %v, which was done or withdrawn", j)
		case !w.explainsDeath(j, death):
			w.fail("hook", "the hook of %v was told %v", j, death)
		case answers:
			j.answered, j.declined, j.doneAfter = true, true, at
		}
	})
	if fails {
		return errBroken
	} else if err == nil && answers {
		return declined(j.N)
	}
	return err
}

// explainsDeath reports whether a job's history allows what its hook was told.
func (w *jobWorld) explainsDeath(j *job, death jobs.Death) bool {
	if death.Cause == nil || errors.Is(death.Cause, jobs.ErrCancelled) && !j.cancellable {
		return false
	}
	switch death.Outcome {
	case jobs.NotStarted:
		return j.started == 0
	case jobs.Refused:
		return j.unsure || j.refused && !j.inDoubt
	}
	// An upset, or a wait for the write lock, can end an attempt before its handler starts.
	return j.inDoubt || j.unsure || j.replays > 0 || j.cancellable && j.started > 0 ||
		!w.calm.IsZero() || !w.congested.IsZero()
}

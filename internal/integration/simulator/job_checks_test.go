package simulator

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// The callers of all functions in this file hold w.mu.

// slack covers the precision of the database's clock, and short waits for SQLite's write lock.
const slack = 200 * time.Millisecond

// checkRow checks that the history of a job explains the state in which it was listed.
func (w *jobWorld) checkRow(j *job, listed moment) {
	switch state := j.row.State; {
	case j.row.Cancelled && !j.cancellable && !w.mayHaveYielded(j) &&
		(w.simulated || j.unique() == ""):
		w.fail("command", "%v is cancelled, but nothing selected it", j)
	case state != "" && state != jobs.StateDone && j.done > 0 && j.done < listed:
		w.fail("once", "%v is not done, although its writes have committed", j)
	case state.Unfinished() && j.dead():
		w.revive(j)
	case j.live() && !j.dying() && j.cancelled > 0 && j.cancelled < listed:
		w.fail("command", "a cancellation has missed %v", j)
	case state.Unfinished(), j.done > 0:
	case state == jobs.StateDead, j.answered:
		if !j.dead() {
			j.diedAt = j.row.At
			w.waive(j)
			w.checkDeath(j)
		}
	case j.discarded:
	case j.dead() && w.DeadRetention > 0 && time.Since(j.diedAt) > w.DeadRetention-slack:
		if w.Hooks && j.hooks == 0 && !j.withdrawn {
			w.fail("hook", "%v was deleted before its hook had run", j)
		}
	case j.dead() && !j.replaying:
		w.fail("kept", "%v was dead, and has vanished", j)
	case j.returned:
		j.done = w.now()
	case j.unique() == "" && !j.duplicate, j.Kind == "finish": // others can be merged
		w.fail("kept", "%v has ended without its writes", j)
	}
}

func (w *jobWorld) checkDeath(j *job) {
	switch {
	case j.row.Cancelled:
	case !j.unsure && !j.refused && j.failures+j.crashes < w.Attempts:
		w.fail("attempts", "%v is dead after %d failures", j, j.failures)
	case w.Hooks && (j.allHooks == 0 || w.simulated && j.hooks == 0):
		w.fail("hook", "%v died without the writes of its hook", j)
	}
}

// owesHook reports whether the hook has yet to run for a job that an operator has cancelled.
func (w *jobWorld) owesHook(j *job) bool {
	return w.Hooks && j.row.State == jobs.StateDead && j.cancelled > 0 && !j.withdrawn &&
		j.hooks == 0 && (w.simulated || j.allHooks == 0 && j.unique() == "")
}

// checkStart checks that a handler may start now.
func (w *jobWorld) checkStart(c *call, info jobs.Info) {
	j := c.job
	deadline, limited := c.ctx.Deadline()
	switch {
	case j.committed == 0:
		w.fail("once", "%v runs, although its transaction has not committed", j)
	case j.duplicate && j.unique() != "pending": // which runs if its twin has started meanwhile
		w.fail("unique", "%v runs, although it was reported as a duplicate", j)
	case !j.duplicate && (info.ID != j.id || info.Header("by") != j.header):
		w.fail("kept", "%v has lost its id or its header", j)
	case !limited || time.Until(deadline) > c.timeout ||
		w.simulated && time.Until(deadline) < c.timeout-slack:
		w.fail("deadline", "%v has %v, want %v", j, time.Until(deadline), c.timeout)
	case time.Until(j.earliest) > slack && (j.started == 0 || !j.unsure && j.crashes == 0):
		w.fail("deadline", "%v starts %v early", j, time.Until(j.earliest))
	case j.unsure:
	case j.done > 0 || j.returned && j.crashes == 0:
		w.fail("once", "%v runs again after it has succeeded", j)
	case j.cancelled > 0 && time.Now().After(latest(j.stopBy.Add(slack-lease/2), w.congested)):
		w.fail("command", "%v starts after its cancellation", j)
	case j.refused && j.crashes == 0 || j.failures >= w.Attempts ||
		info.Attempt <= j.failures || info.Attempt > j.failures+j.crashes+1:
		w.fail("attempts", "%v starts attempt %d after %d failures (permanent: %t) and %d crashes",
			j, info.Attempt, j.failures, j.refused, j.crashes)
	case len(info.Cursor) != j.cursor:
		w.fail("kept", "%v has the cursor %q after %d checkpoints", j, info.Cursor, j.cursor)
	}
	w.checkBackoff(j)
	w.checkOrder(j)
	w.checkOverlap(c)
	if w.startsAtOnce() {
		w.checkQueue(j)
	}
}

// checkBackoff checks that retries wait. A delay is any part of its bound, but the chance of four
// such short ones in a row is below one in a billion.
func (w *jobWorld) checkBackoff(j *job) {
	j.hasty++
	if j.unsure || time.Since(j.failedAt) >= min(j.due.Sub(j.failedAt), maxBackoff)/200 {
		j.hasty = 0
	}
	if j.hasty == 4 {
		w.fail("deadline", "%v is retried without a delay", j)
	}
}

// startsAtOnce reports whether a handler that starts now was also claimed now.
func (w *jobWorld) startsAtOnce() bool { return w.simulated && time.Now().After(w.congested) }

func (w *jobWorld) checkOrder(j *job) {
	for _, earlier := range w.jobsWhere(j.sharesKey) {
		replayedSince := earlier.replays > 0 &&
			(!w.startsAtOnce() || time.Since(earlier.replayedAt) < slack)
		if earlier.precedes(j) && earlier.row.State.Unfinished() && !replayedSince {
			w.fail("order", "%v starts before %v", j, earlier)
		}
		// A job may have started before the replay of an earlier one, which has since died again.
		if earlier.precedes(j) && w.holdsKey(earlier.row) && earlier.replays == 0 &&
			w.startsAtOnce() {
			w.fail("order", "%v passes the dead %v", j, earlier)
		}
	}
}

// holdsKey reports whether a job is dead, and keeps the later jobs of its key waiting.
func (w *jobWorld) holdsKey(row jobs.Status) bool {
	return row.State == jobs.StateDead && !row.Cancelled && row.Key != "" && !w.Hooks
}

// mayHaveYielded reports whether j can be cancelled because a twin took over after its death.
func (w *jobWorld) mayHaveYielded(j *job) bool {
	return j.row.Cancelled && j.row.Error != jobs.ErrCancelled.Error() && j.key() != "" &&
		!w.Hooks && len(w.jobsWhere(j.isTwin)) > 0
}

// checkOverlap checks a new call against those that are running.
func (w *jobWorld) checkOverlap(c *call) {
	j, inProcess, inQueue, claimed := c.job, 1, 1, 0
	leasesHold := w.expired.IsZero() || w.simulated && time.Since(w.expired) > jobTimeout
	for _, other := range w.calls {
		if other.job.queue() != j.queue() {
			continue
		}
		if other.app == c.app {
			inProcess++
		}
		if !other.active() || !leasesHold || !w.simulated {
			continue
		}
		inQueue++
		if other.job == j || other.job.sharesKey(j) {
			w.fail("order", "%v starts while %v is running", j, other.job)
		} else if j.isTwin(other.job) && j.unique() == "unfinished" {
			w.fail("unique", "%v starts while %v is running", j, other.job)
		}
	}
	for _, row := range w.rows {
		if row.Queue == j.queue() && row.State == jobs.StateRunning && leasesHold {
			claimed++
		}
	}
	if inProcess > w.Workers || w.Limit > 0 && max(inQueue, claimed) > w.Limit {
		w.fail("limit", "%v makes %d jobs in its process, and %d in its queue",
			j, inProcess, max(inQueue, claimed))
	}
}

// checkQueue checks a start against the queue's pause, rate and priorities.
func (w *jobWorld) checkQueue(j *job) {
	if p := w.pauses[j.queue()]; p.active() && time.Since(p.from) > slack {
		w.fail("command", "%v starts during a pause", j)
	}
	starts := w.starts[j.queue()]
	if w.Rate > 0 && len(starts) >= w.Rate &&
		time.Since(starts[len(starts)-w.Rate]) < ratePeriod-slack {
		w.fail("limit", "%v exceeds the rate", j)
	}
	w.starts[j.queue()] = append(starts, time.Now())
	rank := map[string]int{"high": 1, "low": -1}
	for _, other := range w.jobs {
		if j.Kind == "plain" && other.Kind == j.Kind && rank[other.with] > rank[j.with] &&
			other.waiting() && w.calm.IsZero() && other.replays == 0 && !other.refused &&
			other.failures < w.Attempts && time.Since(other.due) > tick+slack {
			w.fail("order", "%v starts before %v, which has a higher priority", j, other)
		}
	}
}

// checkJobs runs the periodic checks.
func (w *jobWorld) checkJobs() {
	w.observeJobs()
	if !w.simulated {
		return
	}
	w.firing()
	w.noteTicks()
	for _, c := range w.calls {
		w.noteBusy(c.job)
		if j := c.job; c.active() && j.cancelled > 0 && !j.unsure && time.Now().After(j.stopBy) {
			w.fail("command", "the handler of %v still runs after its cancellation", j)
		}
	}
	for _, j := range w.jobs {
		w.checkJobProgress(j)
		w.checkRetention(j)
	}
}

// noteBusy excuses the jobs that have to wait for j, which is running.
func (w *jobWorld) noteBusy(j *job) {
	running := 0
	for _, c := range w.calls {
		if c.job.queue() == j.queue() {
			running++
		}
	}
	if w.Rate > 0 || running >= min(w.Workers, cmp.Or(w.Limit, w.Workers)) {
		w.full[j.queue()] = time.Now()
	}
	for _, other := range w.jobs {
		if other == j || other.sharesKey(j) || other.isTwin(j) {
			other.excused = time.Now()
		}
	}
}

// isOverdue reports whether the service has had enough time for something that was due at t.
func (w *jobWorld) isOverdue(t time.Time) bool {
	return time.Since(latest(t, w.calm, w.congested)) > promptly
}

func (w *jobWorld) checkJobProgress(j *job) {
	if w.owesHook(j) && w.isOverdue(latest(j.diedAt, j.excused)) {
		w.fail("hook", "the hook of %v has not run", j)
	}
	if !j.row.State.Unfinished() {
		return
	}
	w.troubled = w.troubled || time.Since(j.due) > promptly
	if w.pauses[j.queue()].active() || slices.ContainsFunc(w.jobs, func(other *job) bool {
		isAhead := other.sharesKey(j) && other.row.Seq < j.row.Seq
		return isAhead && (other.row.State.Unfinished() || w.holdsKey(other.row))
	}) {
		j.excused = latest(j.excused, time.Now())
	}
	if w.isOverdue(latest(j.due, j.excused, w.full[j.queue()])) {
		w.fail("progress", "%v has been due for %v, and nothing holds it back",
			j, time.Since(j.due))
	}
}

func (w *jobWorld) checkRetention(j *job) {
	var kept time.Duration
	if j.with == "retain" {
		kept = retention
	}
	switch state := j.row.State; {
	case j.done > 0 && state == "" && time.Since(j.doneAfter) < kept-slack:
		w.fail("kept", "%v was deleted during its retention", j)
	case state == jobs.StateDone && j.unique() == "" && w.isOverdue(j.doneAfter.Add(kept)),
		state == jobs.StateDead && w.DeadRetention > 0 &&
			w.isOverdue(latest(j.diedAt.Add(w.DeadRetention), j.excused)):
		w.fail("kept", "%v has outlasted its retention", j)
	}
}

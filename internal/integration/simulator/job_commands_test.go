package simulator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// selectsJob reports whether the manual says that a step's command applies to a listed job.
func (w *jobWorld) selectsJob(s step, row jobs.Status) bool {
	switch {
	case s.With == "queue" && row.Queue != s.Key,
		s.Kind != "" && row.Type != s.Kind+"@1",
		kinds[s.Kind].Keyed && row.Key != s.Key:
		return false
	}
	widened := s.With == "id" || s.With == "widened"
	switch s.Do {
	case "jobs cancel":
		return row.State.Unfinished() || w.holdsKey(row)
	case "jobs replay":
		return row.State == jobs.StateDead && (widened || !row.Cancelled)
	case "jobs run-now":
		return row.State == jobs.StateReady && row.At.After(time.Now()) &&
			(widened || row.Attempts > 0 && !w.isRescheduled(row))
	}
	return row.State == jobs.StateDead
}

// isRescheduled reports whether a job is due at a time that a caller has moved it to.
func (w *jobWorld) isRescheduled(row jobs.Status) bool {
	return slices.ContainsFunc(w.jobs, func(j *job) bool {
		return j.id == row.ID && row.At.Sub(j.rescheduled).Abs() < time.Millisecond
	})
}

// jobCommandLine returns a step's command line, or nothing, with the jobs that it selects. In real
// time it names the jobs, because a filter could select some that the checks have not seen.
func (w *jobWorld) jobCommandLine(s step) (line string, ids []outbox.ID) {
	for id, row := range w.rows {
		// A duplicate that has to run after all gets an id that the checks learn only as it starts.
		known := slices.ContainsFunc(w.jobs,
			func(j *job) bool { return j.id == id && (j.stuck || s.With != "duplicates") })
		if w.selectsJob(s, row) && (known || s.Do == "jobs run-now" || s.With == "queue") {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids,
		func(a, b outbox.ID) int { return cmp.Compare(w.rows[a].Seq, w.rows[b].Seq) })
	if s.With == "id" && len(ids) > 0 {
		ids = ids[s.N%len(ids):][:1]
	}
	byID := s.With == "id" || s.With == "duplicates" || !w.simulated
	switch {
	case len(ids) == 0 && (byID || kinds[s.Kind].Queue == ""):
		return "", nil
	case byID:
		return s.Do + " " + strings.Join(uuid.UUIDs(ids).Strings(), " "), ids
	case s.With == "queue":
		line = " --queue " + s.Key
	case s.Kind == "":
		line = " --all"
	case kinds[s.Kind].Keyed:
		line = " --type " + s.Kind + " --key " + s.Key
	default:
		line = " --type " + s.Kind
	}
	if s.With == "widened" {
		line += map[string]string{"jobs replay": " --cancelled", "jobs run-now": " --delayed"}[s.Do]
	}
	return s.Do + line, ids
}

// jobCommand runs an operator command on jobs, and checks the result.
func (w *jobWorld) jobCommand(s step) {
	w.mu.Lock()
	w.observeJobs()
	line, ids := w.jobCommandLine(s)
	selected := w.jobsWhere(func(j *job) bool { return slices.Contains(ids, j.id) })
	for _, j := range selected {
		w.allow(s.Do, j)
	}
	began := w.now()
	w.mu.Unlock()
	if line == "" {
		return
	}

	reported, ok := w.change(line)
	w.reached.addCommand(s.Do, reported)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeJobs()
	want := len(ids)
	for _, j := range selected {
		switch {
		case !ok:
		case s.Do == "jobs cancel" && j.cancelled == 0:
			j.cancelled, j.stopBy = w.now(), time.Now().Add(lease/2)
			w.waive(j) // a handler may have enqueued a duplicate meanwhile
		case s.Do == "jobs discard" && j.row.State == jobs.StateDead && w.simulated:
			w.fail("command", "%q left %v", line, j)
		case s.Do == "jobs replay" && j.replaying:
			want--
			j.stuck = true
			if w.simulated && !j.answered && !w.hadTwin(j, began) && !w.mayHaveYielded(j) {
				w.fail("command", "%q left %v, which has no twin", line, j)
			}
		}
		j.replaying = false
	}
	if ok && w.simulated && reported != want {
		w.fail("command", "%q reported %d jobs, want %d of %v", line, reported, want, selected)
	}
}

// hadTwin reports whether a twin can have kept j from being replayed at the given moment.
func (w *jobWorld) hadTwin(j *job, at moment) bool {
	return slices.ContainsFunc(w.jobsWhere(j.isTwin), func(twin *job) bool {
		return twin.row.State.Unfinished() || max(twin.started, twin.done) > at ||
			twin.done > 0 && j.unique() == "period"
	})
}

// allow notes what a command is about to do to a job. The caller holds w.mu.
func (w *jobWorld) allow(command string, j *job) {
	switch command {
	case "jobs cancel":
		j.cancellable = true
		w.waive(j)
	case "jobs discard":
		j.discarded = true
	case "jobs replay":
		j.replaying, j.replayedAt = true, time.Now()
		j.replays++
	case "jobs run-now":
		j.earliest, j.due = time.Time{}, time.Now()
		for _, twin := range w.jobsWhere(j.isTwin) { // j may yet be merged into one of them
			twin.earliest = time.Time{}
		}
	}
}

// pauseJobs pauses a queue or the schedule for a time, during which the plan continues.
func (w *jobWorld) pauseJobs(s step) {
	var active bool
	w.locked(func() { active, w.troubled = !time.Now().After(w.pauses[s.Key].until), true })
	if active {
		return
	}
	set := func(command string) {
		_, err := w.operate(command + s.Key + " --write --reason simulation")
		w.locked(func() { w.read(err) })
	}
	set("jobs pause ")
	p := pause{from: time.Now(), until: time.Now().Add(w.scaled(s.For))}
	w.locked(func() { w.pauses[s.Key] = p })
	w.producing.Go(func() {
		w.pass(s.For)
		set("jobs resume ")
	})
}

// checkQuiet checks that status counts the listed jobs, and that it reports dead jobs but nothing
// in a healthy service.
func (w *jobWorld) checkQuiet() {
	if !w.simulated || w.unlisted > 0 {
		return
	}
	w.quiesce()
	lines, err := w.operate("status")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.read(err)
	w.observeJobs()
	var got, want struct{ unfinished, dead, cancelled int }
	var problems []output
	for _, o := range lines {
		if o.Subject != "" {
			problems = append(problems, o)
		} else if o.Job != "" {
			got.unfinished += o.Ready + o.Delayed + o.Retrying + o.Blocked + o.Running
			got.dead += o.Dead
			got.cancelled += o.Cancelled
		}
	}
	exact := true
	for _, row := range w.rows {
		switch {
		case row.State.Unfinished():
			want.unfinished++
		case row.State == jobs.StateDead && row.Cancelled:
			want.cancelled++
		case row.State == jobs.StateDead:
			want.dead++
		}
		// A keyed job that has died is counted once a runner has released its key.
		exact = exact && (row.Key == "" || row.State != jobs.StateDead || w.isOverdue(row.At))
	}
	if exact && got != want || got.dead > 0 && len(problems) == 0 {
		w.fail("visible", "status counts %+v, want %+v; it reports %v", got, want, problems)
	}
	if !w.troubled && w.calm.IsZero() && (len(problems) > 0 || w.firing() != "") {
		w.fail("quiet", "a healthy service reports %v; alert: %q", problems, w.firing())
	}
}

// watchJob stalls one job in a healthy service, behind N jobs that were cancelled, and checks that
// an operator gets to know.
func (w *jobWorld) watchJob(s step) {
	w.settle()
	if s.N > 0 {
		w.addCancelled(s)
	}
	s.Do, s.N = "enqueue", 1
	w.produce(s)
	allowed := 15 * time.Minute
	if s.Fault == "snooze" { // which is normal for a while
		allowed += time.Hour
	}
	for began := time.Now(); w.pass(4 * tick); {
		var firing string
		var deleted bool
		w.locked(func() {
			firing = w.firing()
			deleted = len(w.jobsWhere(
				func(j *job) bool { return j.fault != "" && j.row.State != "" })) == 0
		})
		if deleted || firing != "" && len(w.problems()) > 0 {
			return
		}
		if time.Since(began) >= allowed {
			problems := w.problems()
			w.locked(func() {
				w.fail("visible", "a job has stalled for %v; alert: %q; status: %v",
					allowed, firing, problems)
			})
		}
	}
}

// addCancelled enqueues and cancels N jobs. Listing those would be slow, so from then on the checks
// see only newer jobs.
func (w *jobWorld) addCancelled(s step) {
	w.pass(retention)
	store := w.operator.store
	w.transact(s, func(ctx context.Context, tx any) error {
		refs, err := jobs.EnqueueMany(ctx, store, tx,
			slices.Repeat([]task{{Kind: s.Kind, By: s.Key}}, s.N))
		for i := 0; i < len(refs) && err == nil; i++ {
			_, err = jobs.CancelTx(ctx, store, tx, jobs.ByID(refs[i].ID))
		}
		return err
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeJobs()
	for _, row := range w.rows {
		w.unlisted = max(w.unlisted, row.Seq)
	}
	for _, j := range w.jobs {
		j.discarded = true
	}
}

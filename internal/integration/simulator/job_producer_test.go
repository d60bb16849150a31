package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

var errAborted = errors.New("the application rolls back")

// transact runs a business transaction, which commits unless the step says otherwise.
func (w *jobWorld) transact(s step, f func(ctx context.Context, tx any) error) {
	err := w.operator.atomically(w.ctx, func(ctx context.Context, tx any) error {
		if err := f(ctx, tx); err != nil || s.With != "abort" {
			return err
		}
		return errAborted
	})
	w.locked(func() {
		// A transaction that changes jobs takes locks, so a server may end it to resolve a
		// deadlock.
		victim := s.Do != "enqueue" &&
			strings.Contains(strings.ToLower(fmt.Sprint(err)), "deadlock")
		if !errors.Is(err, errAborted) && !victim {
			w.read(err)
		}
		w.readWrites()
	})
}

// newJob records that an enqueue begins, and returns the options for it.
func (w *jobWorld) newJob(s step, parent *job) (*job, []jobs.Option) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readWrites()
	j, when := w.describe(s)
	j.N, j.began, j.parent = int64(len(w.jobs)), w.now(), parent
	w.jobs = append(w.jobs, j)
	for _, twin := range w.jobsWhere(j.isTwin) { // either may be brought forward for the other
		twin.earliest = earlier(twin.earliest, j.due)
		// A replacement that no runner has admitted yet also replaces a later twin.
		j.cancellable = j.cancellable ||
			twin.with == "replace" && twin.contested && twin.started == 0
		if !w.simulated || twin.done == 0 && !twin.dead() && !twin.duplicate && twin.started == 0 {
			j.earliest = earlier(j.earliest, twin.earliest)
		}
	}

	names := []string{"jobs.WithHeader"}
	switch s.With {
	case "high", "low":
		names = append(names, "jobs.WithPriority")
	case "retain":
		names = append(names, "jobs.Retain")
	}
	if s.Via == "jobs.KeepTwinTime" {
		names = append(names, s.Via)
	}
	return j, append(optionsOf(w.world, jobOptions, j, names...), when)
}

// describe returns the job that a step asks for, and the option for its due time.
func (w *jobWorld) describe(s step) (*job, jobs.Option) {
	j := &job{Kind: s.Kind, By: s.Key, with: s.With, fault: s.Fault, via: s.Via, header: s.Key}
	j.delay = w.scaled(s.For)
	j.at = time.Now().Add(j.delay)
	j.due = latest(j.at, time.Now())
	if s.For > 0 {
		j.earliest = j.at
	}
	if s.Kind == "period" {
		j.window = j.at.Truncate(window)
	}

	name := "jobs.After"
	if s.Kind == "period" || s.Via == "jobs.At" {
		name = "jobs.At"
	}
	return j, optionsOf(w.world, jobOptions, j, name)[0]
}

func earlier(a, b time.Time) time.Time {
	return slices.MinFunc([]time.Time{a, b}, time.Time.Compare)
}

// enqueued records the result of an enqueue in the transaction that made it.
func (w *jobWorld) enqueued(ctx context.Context, tx any, j *job, ref jobs.Ref) error {
	var waitingTwin *job
	w.locked(func() {
		if worker := w.noteEnqueue(j, ref); worker.waiting() && worker.started == 0 {
			waitingTwin = worker
		}
	})
	return w.insert(ctx, tx, func() {
		j.committed = w.now()
		bringsForward := j.unique() != "period" && j.via != "jobs.KeepTwinTime"
		if waitingTwin != nil && bringsForward && !waitingTwin.unsure {
			waitingTwin.due = earlier(waitingTwin.due, j.due)
		}
	})
}

func (w *jobWorld) enqueue(ctx context.Context, a *app, tx any, s step, parent *job) error {
	j, options := w.newJob(s, parent)
	return w.enqueueJob(ctx, a, tx, j, options)
}

func (w *jobWorld) enqueueJob(
	ctx context.Context, a *app, tx any, j *job, options []jobs.Option,
) error {
	w.locked(func() { j.tenant = j.tenantName() })
	ref, err := jobs.Enqueue(withTenant(ctx, j.tenantName()), a.store, tx, j.task, options...)
	if err != nil {
		return err
	}
	return w.enqueued(ctx, tx, j, ref)
}

// produce runs a step that enqueues jobs.
func (w *jobWorld) produce(s step) {
	a, unique := w.operator, kinds[s.Kind].Unique != ""
	var waiter sync.WaitGroup
	defer waiter.Wait()
	w.transact(s, func(ctx context.Context, tx any) error {
		if !unique && s.N > 1 {
			return w.enqueueMany(ctx, a, tx, s)
		} else if !unique && s.With == "id" {
			return w.enqueueTwice(ctx, tx, s)
		}
		j, options := w.newJob(s, nil)
		err := w.enqueueJob(ctx, a, tx, j, options)
		overlaps := s.With == "overlap" || s.N > 1
		if w.simulated || !overlaps || a != w.operator {
			return err
		}

		// On a server, a twin can be enqueued and runners can work while this transaction is open.
		produceTwin := func() { w.produce(step{Do: s.Do, Kind: s.Kind, Key: s.Key}) }
		if w.locksKeys && kinds[s.Kind].Keyed {
			waiter.Go(produceTwin)
		} else {
			produceTwin()
		}
		w.pass(tick)
		w.locked(func() { j.resumed = w.now() })
		return err
	})
}

// enqueueMany enqueues N jobs, of which the first two have the fault.
func (w *jobWorld) enqueueMany(ctx context.Context, a *app, tx any, s step) error {
	all, tasks := make([]*job, s.N), make([]task, s.N)
	var options []jobs.Option
	for i := range all {
		if i == 2 {
			s.Fault = ""
		}
		one := s
		if s.Via == "several-keys" {
			one.Key = []string{s.Key, "c", "a", "b"}[i%4]
			w.reached.add(s.Via)
		}
		all[i], options = w.newJob(one, nil)
		w.locked(func() { all[i].began, tasks[i] = all[0].began, all[i].task })
	}
	w.locked(func() {
		for _, j := range all { // all jobs get the options of the last
			j.header = all[len(all)-1].header
		}
	})

	refs, err := jobs.EnqueueMany(ctx, a.store, tx, tasks, options...)
	for i, ref := range refs {
		err = errors.Join(err, w.enqueued(ctx, tx, all[i], ref))
	}
	return err
}

// enqueueTwice enqueues two jobs with one id.
func (w *jobWorld) enqueueTwice(ctx context.Context, tx any, s step) error {
	id := uuid.New()
	for _, want := range []jobs.Ref{{ID: id}, {ID: id, Duplicate: true}} {
		j, options := w.newJob(s, nil)
		w.locked(func() { j.chosenID = id })
		options = append(options, optionsOf(w.world, jobOptions, j, "jobs.WithID")...)
		ref, err := jobs.Enqueue(ctx, w.operator.store, tx, j.task, options...)
		if err == nil && ref != want {
			w.locked(func() { w.fail("unique", "%v was enqueued as %v, want %v", j, ref, want) })
		}
		if err = cmp.Or(err, w.enqueued(ctx, tx, j, ref)); err != nil {
			return err
		}
	}
	return nil
}

// target returns the target of a change, with the live jobs that it selects. It also notes what the
// change is about to allow.
func (w *jobWorld) target(s step) (_ jobs.Target, selected []*job, want jobs.Matched) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeJobs()
	like, when := w.describe(s)
	target := jobs.ByUnique(like.task, when, jobs.WithHeader(tenantHeader, like.By))
	scope := w.jobsWhere(like.isTwin)
	endsHold := func(j *job) bool { return s.Do != "reschedule" && w.holdsKey(j.row) }
	if like.unique() == "" || s.With == "id" && s.Do != "replace" && w.simulated {
		target = jobs.ByID(uuid.Max)
		scope = w.jobsWhere(func(j *job) bool {
			return j.Kind == s.Kind && j.By == s.Key && (j.live() || endsHold(j))
		})
		if len(scope) > 0 {
			scope = scope[s.N%len(scope):][:1]
			target = jobs.ByID(scope[0].id)
		}
	}
	for _, j := range scope {
		if s.Do == "reschedule" {
			j.earliest = earlier(j.earliest, like.due)
		} else if s.With != "abort" && (j.live() || endsHold(j) || !w.simulated) {
			j.cancellable = true
			w.waive(j)
		}
		if j.waiting() || endsHold(j) {
			selected, want.Waiting = append(selected, j), want.Waiting+1
		} else if j.live() {
			want.Running++
			if s.Do != "reschedule" {
				selected = append(selected, j)
			}
		}
	}
	return target, selected, want
}

// changeInTx cancels, replaces or reschedules jobs.
func (w *jobWorld) changeInTx(ctx context.Context, tx any, s step) (err error) {
	target, selected, want := w.target(s)
	like, when := w.describe(s)
	store, got := w.operator.store, want
	switch s.Do {
	case "cancel":
		got, err = jobs.CancelTx(ctx, store, tx, target)
	case "reschedule":
		got, err = jobs.RescheduleTx(ctx, store, tx, target, when)
	case "replace":
		s.With = "replace"
		j, options := w.newJob(s, nil)
		w.locked(func() { j.tenant = j.tenantName() })
		if kinds[j.Kind].Scope.Header == "" { // otherwise the job must keep its target's tenant
			options = append(options, jobs.WithHeader(tenantHeader, j.tenantName()))
		}
		var ref jobs.Ref
		if ref, err = jobs.ReplaceTx(ctx, store, tx, target, j.task, options...); err == nil {
			err = w.enqueued(ctx, tx, j, ref)
		}
	}
	if err != nil {
		return err
	}
	return w.insert(ctx, tx, func() {
		w.reached.addWhere(map[string]bool{s.Do: len(selected) > 0})
		if w.simulated && got != want {
			w.fail("command", "%s matched %+v, want %+v: %v", s.Do, got, want, selected)
		}
		for _, j := range selected {
			if s.Do != "reschedule" {
				j.cancelled, j.stopBy, j.withdrawn = w.now(), time.Now().Add(lease/2), true
			} else if w.simulated {
				j.earliest, j.due, j.rescheduled = like.due, like.due, like.due
			}
		}
	})
}

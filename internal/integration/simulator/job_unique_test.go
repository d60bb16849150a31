package simulator

import (
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// The callers of all functions in this file hold w.mu.

// noteEnqueue records and checks the result of an enqueue whose transaction is still open. On
// SQLite, no job can have changed since the enqueue began. It returns the job that has the work.
func (w *jobWorld) noteEnqueue(j *job, ref jobs.Ref) (worker *job) {
	j.duplicate, worker = ref.Duplicate, j
	if ref.Duplicate {
		j.earliest = time.Time{}
	} else {
		j.id = ref.ID
	}
	if !w.simulated || j.unique() == "" {
		return j
	}
	w.observeJobs()
	for _, twin := range w.jobsWhere(j.isTwin) {
		j.contested = j.contested || twin.row.State != ""
		may, must := w.standsFor(twin, j)
		if ref.Duplicate && twin.id == ref.ID && may {
			worker = twin
		} else if !ref.Duplicate && must {
			w.fail("unique", "%v is not reported as a duplicate of %v", j, twin)
		}
	}
	if ref.Duplicate && worker == j {
		w.fail("unique", "%v was dropped for %v, which will not do its work",
			j, w.jobsWhere(func(other *job) bool { return other.id == ref.ID }))
	}
	return worker
}

// standsFor reports whether a twin may make the new job j a duplicate, and whether it must.
func (w *jobWorld) standsFor(twin, j *job) (may, must bool) {
	switch {
	case j.unique() == "period" && twin.done > 0:
		return true, time.Until(j.window.Add(window)) > slack && !twin.cancellable
	case !twin.live() || twin.dying() || j.with == "replace",
		j.unique() == "pending" && !twin.waiting(),
		j.unique() == "unfinished" && twin == j.parent:
		return false, false
	}
	must = !twin.due.After(j.due) && twin.replays == 0 && twin.hookCalls == 0 &&
		(!twin.contested || twin.started > 0) &&
		(j.unique() != "pending" || twin.started == 0 && w.calm.IsZero())
	for _, between := range w.jobsWhere(twin.sharesKey) {
		if between.row.Seq > twin.row.Seq && between.live() && between.Kind != j.Kind {
			return false, false
		}
		must = must && (between.N < twin.N || between.duplicate || between == j)
	}
	return true, must
}

// isCovered reports whether the work that an enqueue asked for has been done or given up.
func (w *jobWorld) isCovered(j *job) bool {
	if j.done > 0 || j.waived || j.duplicate && j.unique() == "" {
		return true
	}
	return slices.ContainsFunc(w.jobsWhere(j.isTwin), func(twin *job) bool {
		switch {
		case twin.done == 0,
			j.unique() == "pending" && twin.started < j.committed,
			j.unique() == "unfinished" && (twin.done < j.began || twin == j.parent):
			return false
		}
		// An earlier job of the key must not have undone the twin's work.
		return !slices.ContainsFunc(w.jobsWhere(j.sharesKey), func(other *job) bool {
			return other.Kind != j.Kind && other.precedes(j) && twin.precedes(other) &&
				other.done > twin.done && other.replays == 0 && !other.cancellable
		})
	})
}

// checkWindow checks that a job that has just completed is the only one of its window.
func (w *jobWorld) checkWindow(j *job) {
	for _, twin := range w.jobsWhere(j.isTwin) {
		if twin.done > 0 && time.Until(j.window.Add(window)) > slack && !twin.cancellable {
			w.fail("unique", "both %v and %v were done in one window", j, twin)
		}
	}
}

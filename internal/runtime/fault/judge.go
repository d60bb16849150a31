package fault

import "sync"

// Work identifies a job, or a message of one consumer.
type Work struct {
	Consumer string // empty for a job
	ID       [16]byte
}

// Judge compares failing work with its neighbours, which are the messages, jobs and requests that
// the same process handles on the same store. The zero value is ready for concurrent use.
//
// A failure that looks like the database's is a strike against the work if its neighbours have
// succeeded since its previous failure. Unless the cause is Server, it is also a strike if no
// neighbour has failed. Work with too many strikes uses its attempts. The strikes are cancelled
// when the neighbours begin to fail too.
type Judge struct {
	// Engine is that of the store. It must be set before the store is used.
	Engine Engine

	mu      sync.Mutex
	totals  totals
	failing map[Work]record
}

// totals counts the results of all work.
type totals struct {
	successes   int64
	failures    int64 // those that were not the work's own
	newFailures int64 // those among them that were the first of their work
}

// record describes the last failure of some work.
type record struct {
	totals  totals // just after that failure
	strikes int
}

// maxFailing limits the memory of a Judge. Forgetting work only gives it further free runs.
const maxFailing = 10_000

// freeStrikes returns how many strikes cost nothing. Healthy work can lose several conflicts in a
// row, and its neighbours succeed precisely because they win them.
func freeStrikes(cause Cause) int {
	switch cause {
	case Conflict:
		return 10
	case Server:
		return 3
	}
	return 2
}

// NoteSuccess records that work has committed its writes. A request passes the zero Work.
func (j *Judge) NoteSuccess(w Work) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.totals.successes++
	delete(j.failing, w)
}

// NoteOutage records a failure of the database that no attempt depends on, such as that of a
// request or of the store's own statement.
func (j *Judge) NoteOutage() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.totals.failures++
}

// Charge records a failure, and reports whether it uses an attempt.
func (j *Judge) Charge(w Work, cause Cause) (usesAttempt bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	usesAttempt, _ = j.charge(w, cause, j.failing[w].strikes)
	return usesAttempt
}

// ChargeStored is Charge for work whose strikes are stored, and so shared by all processes.
func (j *Judge) ChargeStored(w Work, cause Cause, stored int) (usesAttempt bool, strikes int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.charge(w, cause, stored)
}

func (j *Judge) charge(w Work, cause Cause, strikes int) (usesAttempt bool, _ int) {
	if cause == Own {
		delete(j.failing, w)
		return true, 0
	}

	// Some writes still succeed on a full disk, so successes count only if they keep up with the
	// work that has begun to fail. Those before the first failure say nothing.
	previous, hasFailedBefore := j.failing[w]
	successes := j.totals.successes - previous.totals.successes
	newFailures := j.totals.newFailures - previous.totals.newFailures
	neighboursSucceed := hasFailedBefore && successes > 0 && successes >= newFailures
	failsAlone := j.totals.failures == previous.totals.failures

	switch {
	case neighboursSucceed, failsAlone && cause != Server:
		strikes++
	case hasFailedBefore && newFailures > 0:
		strikes = 0
	}

	j.totals.failures++
	if !hasFailedBefore {
		j.totals.newFailures++
	}
	if j.failing == nil || !hasFailedBefore && len(j.failing) >= maxFailing {
		j.failing = map[Work]record{}
	}
	j.failing[w] = record{j.totals, strikes}

	return strikes > freeStrikes(cause) && (neighboursSucceed || failsAlone), strikes
}

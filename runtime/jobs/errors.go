package jobs

import (
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
)

// The reasons, besides its timeout, for which a handler's context ends. See context.Cause.
var (
	// ErrLeaseLost reports that the job may be running elsewhere. Complete and Checkpoint also
	// return it, having rolled back.
	ErrLeaseLost = errors.New("jobs: the lease was lost")
	// ErrCancelled reports that the job was cancelled.
	ErrCancelled = errors.New("jobs: cancelled")
	// ErrShutdown reports that the runner is stopping and Config.DrainTimeout has passed.
	ErrShutdown = errors.New("jobs: the runner is shutting down")
)

// ErrNotFound reports a job that was never committed or has been deleted.
var ErrNotFound = errors.New("jobs: job not found")

// Failure is an error that is a job's answer, such as a declined payment. If a handler returns
// one, its transaction commits and the job is done, with Status.Failure in place of a result. An
// endpoint's declared error is a Failure only in the job that finishes that endpoint.
type Failure interface {
	error
	// JobFailure returns the JSON to store.
	JobFailure() []byte
}

// Snooze returns an error with which a handler runs its job again after d, without using an
// attempt. The handler's transaction is rolled back.
func Snooze(d time.Duration) error { return delivery.Snooze(max(0, d)) }

package jobstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// tracker is the part of Editor that uses the table job_tracked.
type tracker interface {
	// Track records jobs with their unique values. If postponed is set, it also records the time,
	// unless a job already has one. It does not wait for locked jobs.
	Track(ctx context.Context, seqs []int64, postponed bool) error
	// Untrack deletes the records of jobs.
	Untrack(ctx context.Context, seqs []int64) error
	// Tracked returns the jobs that were recorded with a unique value, if they are unfinished, or
	// if they have a key and are dead but not cancelled.
	Tracked(ctx context.Context, value storage.ID) ([]*Record, error)
	// TrackedHolders returns the seqs of the jobs that were recorded with one of the values, and
	// have a Hold in force.
	TrackedHolders(ctx context.Context, values []storage.ID) ([]int64, error)
	// Untracked returns the unique jobs that are not recorded, if they have a Hold in force, or if
	// they are unfinished and neither holders nor standbys. It reads all of the queue's unfinished
	// jobs.
	Untracked(ctx context.Context, queue string) ([]int64, error)
	// EndedTracked returns the recorded jobs that have ended or been deleted, in seq order. It
	// leaves out the unique jobs that have a Hold in force.
	EndedTracked(ctx context.Context, after int64, limit int) ([]int64, error)
	// Postponed returns the queue's unfinished job that was postponed first, and how long ago that
	// was. The seq is 0 if there is no such job.
	Postponed(ctx context.Context, queue string) (seq int64, age time.Duration, err error)
	// NewlyTracked returns the jobs that were recorded with a unique value after the transaction's
	// snapshot, if the engine can change such jobs. The caller must have locked the value.
	NewlyTracked(ctx context.Context, value storage.ID) ([]int64, error)
	// MayReadTracked returns false if a read would abort the transaction for lack of rights.
	MayReadTracked(ctx context.Context) (bool, error)
	// SaveNote replaces a recorded job's note. It sets RetryAt from backoff, if that is positive.
	SaveNote(ctx context.Context, seq int64, n Note, backoff time.Duration) error
	// Note returns a job's note, whose Fence is 0 if there is none.
	Note(ctx context.Context, seq int64) (Note, error)
}

// Note holds the facts about one attempt that the job's own row has no column for.
type Note struct {
	Fence     int64     // identifies the attempt
	RetryAt   time.Time // the end of the backoff that follows the attempt
	Excused   bool      // a crash does not use up the attempt
	Excuses   int       // how often the job's last attempt has run beside other jobs
	Death     string    // the outcome for the death handler
	Permanent bool      // the job died of a permanent error
}

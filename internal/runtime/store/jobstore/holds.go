package jobstore

import (
	"context"
	"errors"
)

// ErrHoldsDenied reports that the role may not read holds. The transaction remains usable.
var ErrHoldsDenied = errors.New("the role may not read job_hold")

// Hold records that the later jobs of a key must wait if a job dies in the attempt with this fence.
// It is in force only while that job is dead and not cancelled.
type Hold struct {
	Ref
	Queue string
}

// holds is the part of Statements that uses the table job_hold.
type holds interface {
	// AddHold records a hold, unless it exists.
	AddHold(ctx context.Context, h Hold) error
	// DeleteHold deletes the hold of a job's attempt.
	DeleteHold(ctx context.Context, job Ref) error
	// Holds returns a queue's holds that are in force, in seq order.
	Holds(ctx context.Context, queue string, limit int) ([]Hold, error)
	// HasHold reports whether a job's attempt has a hold, in force or not. An engine whose refusal
	// would abort the transaction returns ErrHoldsDenied instead.
	HasHold(ctx context.Context, job Ref) (bool, error)
	// UniqueHolders returns the seqs of the unique jobs whose holds on some keys are in force.
	UniqueHolders(ctx context.Context, queue string, keys []string) ([]int64, error)
	// EndedHolds returns the holds of any queue that are not in force and whose attempts are over.
	EndedHolds(ctx context.Context, limit int) ([]Hold, error)
}

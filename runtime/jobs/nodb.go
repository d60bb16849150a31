package jobs

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
)

// This file serves stores that have no database; see outboxtest.WithoutDatabase.

// recordJobs validates jobs, and records them instead of enqueueing them.
func recordJobs[A Args](r *enclosing.Recorder, o options, all ...A) ([]Ref, error) {
	refs := make([]Ref, len(all))
	return refs, r.RecordTransaction(func(any) error {
		for i, args := range all {
			d, err := o.draft(args)
			if err != nil {
				return err
			}
			refs[i].ID = d.job.ID
			r.Write(enclosing.RecordedJob{Args: args})
		}
		return nil
	})
}

// withoutRunner runs a transaction of a job whose handler was called directly.
func withoutRunner(ctx context.Context, f func(tx any) (any, error)) error {
	r := enclosing.RecorderFor(ctx, nil)
	if r == nil {
		return errors.New("jobs: this job was not started by a runner; see jobstest.Drain")
	}
	return r.RecordTransaction(func(tx any) error {
		result, err := f(tx)
		if result != nil {
			r.Write(enclosing.RecordedResult{Value: result})
		}
		return err
	})
}

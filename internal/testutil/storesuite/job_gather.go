package storesuite

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// gatheringJobDB makes a runner store the outcomes of several attempts in one round. Until a round
// has all of them, it skips their rows as if they were locked, and the runner then tries again.
// Only the goroutine that has reserved a connection uses its fields.
type gatheringJobDB struct {
	jobstore.DB
	attempts    int
	beforeRound func() // called once, when all the attempts have ended

	isGathered bool
}

func (d *gatheringJobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	reserved, err := d.DB.Reserve(ctx)
	run := reserved.Run
	reserved.Run = func(ctx context.Context, round func(jobstore.Statements) error) error {
		if d.isGathered {
			return run(ctx, round)
		}

		locked := lockedJobs{Statements: d.DB, skipped: map[int64]bool{}}
		err := round(locked)
		if len(locked.skipped) == d.attempts {
			d.isGathered = true
			d.beforeRound()
		}
		return err
	}
	return reserved, err
}

// lockedJobs are statements that change no job, and note the seqs of those that they skip.
type lockedJobs struct {
	jobstore.Statements
	skipped map[int64]bool
}

func (l lockedJobs) Move(_ context.Context, jobs []jobstore.Ref, _ jobstore.Move) ([]int64, error) {
	for _, j := range jobs {
		l.skipped[j.Seq] = true
	}
	return nil, nil
}

func (lockedJobs) Delete(context.Context, []jobstore.Ref, jobstore.State) ([]int64, error) {
	return nil, nil // the runner then calls Move
}

// AddHold adds nothing, so that each hold has to come from the round that stores the death.
func (lockedJobs) AddHold(context.Context, jobstore.Hold) error { return nil }

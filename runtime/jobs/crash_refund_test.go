package jobs

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// excusedJobs reports that every job has had its last attempt given back.
type excusedJobs struct{ jobstore.Editor }

func (excusedJobs) MayReadTracked(context.Context) (bool, error) { return true, nil }

func (excusedJobs) Note(context.Context, int64) (jobstore.Note, error) {
	return jobstore.Note{Excuses: 1}, nil
}

func TestExcusedJobRunsApartFromOtherSuspects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := restartLongJob(t, &leaseDB{editor: excusedJobs{}}, 3, 20)
		r.tracker.off.Store(true) // the database takes no notes
		time.Sleep(time.Minute)
		first := r.suspects.running()[0]
		job := first.job
		job.Attempts = 20
		first.k.startAttempts(first.q, []jobstore.Claimed{job}, time.Now(), true)
		for _, want := range []int{0, 1} { // each job takes an hour
			time.Sleep(50 * time.Minute)
			if done := r.Stats().Done; done != want {
				t.Errorf("got %d done jobs, want %d", done, want)
			}
			if r.suspects.beginClaim(r.queues[1]) {
				t.Error("a further suspect may restart")
			}
		}
	})
}

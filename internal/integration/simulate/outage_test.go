//go:build servers

package simulate_test

import (
	"context"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// The outages end at different times within a second, so that either the release of the job or
// the search for expired leases comes first. The job has only three attempts.
func TestOutageCostsARunningJobNoAttempt(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		w.Before = func(ctx context.Context, _, _ string) error {
			return simulate.Sleep(ctx, time.Hour)
		}
		for range 2 {
			w.Start(simulate.Roles("work"), func(c *service.Config) { c.Jobs.Timeout = time.Hour })
			simulate.Pass(300 * time.Millisecond)
		}
		store.Job(1)

		for n := range time.Duration(5) {
			simulate.Pass(25 * time.Second)
			w.Want("running first attempts",
				store.Int("SELECT count(*) FROM job WHERE state = 'running' AND attempts = 1"), 1)
			store.Exec("ALTER TABLE job RENAME TO unreachable")
			simulate.Pass(35*time.Second + n*230*time.Millisecond)
			store.Exec("ALTER TABLE unreachable RENAME TO job")
		}
		simulate.Pass(5 * time.Second)
		w.Status().Lacks(`crash`)
	})
}

func TestJobThatCrashedDuringAnOutageIsRestarted(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store, isFirst := w.Single(), true
		w.Before = func(ctx context.Context, _, _ string) error {
			if !isFirst {
				return nil
			}
			isFirst = false
			return simulate.Sleep(ctx, time.Hour)
		}
		crashing := w.Start(simulate.Roles("work"))
		job := store.Job(1)
		simulate.Pass(5 * time.Second)
		w.Start(simulate.Roles("work"))
		simulate.Pass(time.Second)

		store.Exec("ALTER TABLE job RENAME TO unreachable")
		crashing.Crash()
		simulate.Pass(35 * time.Second)
		store.Exec("ALTER TABLE unreachable RENAME TO job")
		simulate.Pass(30 * time.Second)
		w.Want("effects", store.Applied(job), 1)
	})
}

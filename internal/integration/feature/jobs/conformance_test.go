//go:build servers

package jobs_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestConformance(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		harness := func(t *testing.T) storesuite.JobHarness {
			w := newWorld(t, engine)
			return storesuite.JobHarness{
				Transact: w.transact, Exec: execIn, Integers: w.integers,
				NewStore: func() (jobs.Store, func() func()) {
					other := open(t, w.url)
					return jobtest.Unhurried(other.store), other.fill
				},
			}
		}
		if storesuite.TestJobs(t, harness); engine != "sqlite" {
			storesuite.TestJobsOverlap(t, harness)
		}
	})
}

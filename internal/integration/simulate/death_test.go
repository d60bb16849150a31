//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestFailingDeathHandlerOfACancelledJobIsReported(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		var repaired atomic.Bool
		refund := func(
			ctx context.Context, tx *sql.Tx, _ jobs.Info, _ events.ChoreCallV1, _ error,
		) error {
			if !repaired.Load() {
				return errRates
			}
			return simulate.Record(ctx, tx, "refund")
		}
		store := w.Single()
		store.Job(1, jobs.After(time.Hour))
		r := w.Start(simulate.Roles("work"), func(c *service.Config) {
			q := c.Handlers.Queue("chores")
			q.Jobs = jobs.OnDead(q.Jobs.(jobs.Queue), refund)
		})
		w.Command(0, "jobs cancel --queue chores"+write)
		simulate.Pass(time.Minute)
		w.Status().Has("death handler is failing")
		w.Command(0, "jobs list --state cancelled --queue chores --json").Has(errRates.Error())

		repaired.Store(true)
		simulate.Pass(2 * time.Minute)
		r.AwaitGauge(metric.OldestRetryingJob, 0, "chores")
		w.Want("refunds", store.Applied("refund"), 1)
		w.Status().Lacks("death handler")
	})
}

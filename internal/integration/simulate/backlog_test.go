//go:build servers

package simulate_test

import (
	"context"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestLongSnoozeIsReportedButALongDelayIsNot(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		store.Job(1, jobs.After(24*time.Hour))
		simulate.Pass(24 * time.Hour)
		w.Before = func(context.Context, string, string) error { return jobs.Snooze(time.Minute) }
		r := w.Start(simulate.Roles("work"))
		simulate.Pass(15 * time.Second)
		w.Status().Lacks(`snoozing`)
		r.Stop()
		simulate.Pass(2 * time.Hour)

		r = w.Start(simulate.Roles("work"))
		simulate.Pass(15 * time.Second)
		w.Status().Has(`queue chores: a job has been snoozing or retrying for 2h`, `jobs show \S+`)
		age, _ := r.Gauge(metric.OldestPostponedJob, "chores").(float64)
		w.Want("hours on the gauge", int(age/3600), 2)
		w.Command(0, "jobs cancel --queue chores"+write)
		r.AwaitGauge(metric.OldestPostponedJob, 0, "chores")
		r.AwaitGauge(metric.Jobs, 1, "chores", "cancelled")
		w.Status().Lacks(`snoozing`, `dead jobs`)
		w.Command(0, "jobs list --state failed").Has(`There are none`)
		w.Command(0, "jobs list --state cancelled").Has(`@1 cancelled `)
		w.Console(console.Config{})("/?all=1", "").Has(`Dead jobs<b>0<`)
	})
}

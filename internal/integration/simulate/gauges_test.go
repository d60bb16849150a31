//go:build servers

package simulate_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// writeCounter counts the measurements of each metric.
type writeCounter struct {
	mu     sync.Mutex
	counts map[*metrics.Metric]int
}

func (c *writeCounter) Observe(m metrics.Measurement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[*metrics.Metric]int{}
	}
	c.counts[m.Metric]++
}

// take returns the counts since the previous call.
func (c *writeCounter) take() (counts map[*metrics.Metric]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts, c.counts = c.counts, nil
	return counts
}

func (c *writeCounter) asTelemetry(s *service.Config) {
	s.Telemetry = func(context.Context) (metrics.Observer, func(context.Context) error, error) {
		return c, func(context.Context) error { return nil }, nil
	}
}

func awaitBacklogGauges(r *simulate.Replica) {
	r.AwaitGauge(metric.Jobs, 1, "chores", "delayed")
	r.AwaitGauge(metric.OldestJob, 0, "chores")
	r.AwaitGauge(metric.OldestPostponedJob, 0, "chores")
	r.AwaitGauge(metric.DeadMessages, 0, "capturer")
	r.AwaitGauge(metric.BlockingMessages, 0, "capturer")
}

// The monitor sets the gauge of waiting messages for each consumer, and that of retrying jobs for
// each queue. No one else does, so their counts are those of a single writer.
func TestBacklogGaugesHaveOneWriterWhateverTheRoles(t *testing.T) {
	for _, role := range []string{"relay", "consume", "work"} {
		t.Run(role, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				w.Single().Job(1, jobs.After(time.Hour))
				var writes writeCounter
				r := w.Start(simulate.Roles(role), writes.asTelemetry)
				simulate.Pass(15 * time.Second)
				awaitBacklogGauges(r)
				writes.take()
				simulate.Pass(time.Minute)
				n := writes.take()
				w.Want("parked messages", n[metric.DeadMessages], n[metric.WaitingMessages])
				w.Want("the oldest job", n[metric.OldestJob], n[metric.RetryingJobs])
				switch role {
				case "consume":
					r.AwaitGauge(metric.CountIncomplete, 0, "consumer capturer")
				case "work":
					r.AwaitGauge(metric.CountIncomplete, 0, "queue chores")
				}
			})
		})
	}
}

func TestBacklogGaugesCoverSeveralStores(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		all := w.Add("a", "b")
		all[0].Job(1, jobs.After(time.Hour))
		r := w.Start()
		all[1].Await(all[1].Event(), all[1].Job(2))
		simulate.Pass(time.Minute)
		awaitBacklogGauges(r)
	})
}

func TestRunnerWithItsOwnObserverKeepsSettingItsGauges(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Single()
		var writes writeCounter
		w.Start(simulate.Roles("work"), func(c *service.Config) { c.Jobs.Observer = &writes })
		simulate.Pass(15 * time.Second)
		writes.take()
		simulate.Pass(time.Minute)
		w.Want("the gauge was set", writes.take()[metric.OldestJob] > 0, true)
	})
}

package survey

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

func TestBatchesAreSuggestedOnlyWhileTheyWouldHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := reports{map[uuid.UUID]time.Time{}, map[uuid.UUID]string{}}
		r := NewReporter(store, nil)
		r.Observe(metric.ConsumerConnected.With(1, "stock"))
		const period = 10 * time.Second
		for _, c := range []struct {
			name            string
			lag, keys, want int
			commit          time.Duration
		}{
			{"a backlog of commits", 5000, 16, 1, period / 2},
			{"no progress", 5000, 0, 0, 0},
			{"slow handlers", 5000, 16, 0, period / 10},
			{"one key", 5000, 1, 0, period / 2},
			{"no backlog", 20, 16, 0, period / 2},
		} {
			time.Sleep(period)
			for range c.keys {
				r.AppliedSingly("stock", period, period-c.commit, c.commit)
			}
			r.Observe(metric.Lag.With(float64(c.lag), "stock"))
			if err := r.Save(t.Context(), false); err != nil {
				t.Fatal(err)
			}
			all, _ := StoredProcesses(t.Context(), parts.Of(store))
			if got := (&Survey{Processes: all}).Advice(); len(got) != c.want {
				t.Errorf("%s: got %v, want %d suggestions", c.name, got, c.want)
			}
		}
	})
}

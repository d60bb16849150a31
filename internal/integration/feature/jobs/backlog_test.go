//go:build servers

package jobs_test

import (
	"context"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// In each table, the row that needs attention follows 10,000 others.
func TestBacklogsHideNoProblem(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	const rows = " FROM generate_series(-10000, 0) AS n;"
	w.exec(`INSERT INTO job (id, version, queue, type, payload, state, cancel)
		SELECT gen_random_uuid(), 1, 'chores', 'old', '', 'dead', n < 0` + rows + `
		INSERT INTO job (id, version, queue, type, payload, priority, attempts, available_at)
		SELECT gen_random_uuid(), 1, 'chores', 'old', '', 2 + (n = 0)::int, (n = 0)::int,
			now() - n * interval '1 day'` + rows + `
		INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
		SELECT 0, gen_random_uuid(), 'e', 1, 'hidden_' || (n = 0), '', '', 'text/plain'` + rows + `
		INSERT INTO inbox_dead (consumer, event_id, type, version, source, topic, key, payload,
			content_type, created_at, attempts, last_error, blocking)
		SELECT 'hidden_' || (n = 0), gen_random_uuid(), 'e', 1, '', 't', '', '', '', now(), 1, '',
			false` + rows)
	for _, problem := range []string{
		"dead jobs: 1", "retrying jobs: 1", "topic hidden_true:", "consumer hidden_true:",
	} {
		eventually.True(t, problem, func() bool { // a stalled process can miss a count's deadline
			status := servicetest.Command(t, servicetest.OnStore(w.store), "status")
			return strings.Contains(status, problem)
		})
	}
	backlog, err := jobs.OperatorOf(w.store).Count(t.Context(), 5)
	w.must(err)
	w.want("dead and cancelled", []int{backlog[0].Dead, backlog[0].Cancelled}, []int{1, 5})

	var gauges jobGauges
	w.start(jobs.Config{Observer: &gauges}, w.chores(nil))
	for _, state := range []string{"dead", "retrying"} {
		eventually.True(t, "one "+state+" job on the gauge", func() bool {
			value, _ := gauges.Load(state)
			return value == 1.0
		})
	}
}

func TestStatusBlamesWorkersOnlyForJobsThatTheyCouldRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql")
	add := func(kind, key, state, age string) {
		w.exec(`INSERT INTO job (id, version, queue, type, payload, key, state, available_at)
			VALUES (gen_random_uuid(), 1, 'chores', '` + kind + `', '', '` + key + `', '` + state +
			`', now() - interval '` + age + `')`)
	}
	awaitReason := func(reason string) {
		eventually.True(t, reason, func() bool {
			w.exec("UPDATE job SET available_at = now() WHERE key = 'fresh'")
			status := servicetest.Command(t, servicetest.OnStore(w.store), "status")
			return strings.Contains(status, "jobs have waited for up to "+reason)
		})
	}
	w.start(jobs.Config{}, w.chores(nil)) // which knows neither type

	add("old", "held", "ready", "-1 day") // a delayed job holds its key
	add("old", "held", "blocked", "5 hours")
	add("old", "fresh", "ready", "0")
	awaitReason("5h behind earlier jobs of their keys; the first is behind")

	add("older", "neglected", "ready", "3 hours")
	awaitReason("3h for a free worker")
}

func TestRunnerReportsAnIncompleteCount(t *testing.T) {
	t.Parallel()
	w, m := newWorld(t, "sqlite"), &measurements{}
	r, err := jobs.NewRunner(uncountableStore{w.store}, jobs.Config{Observer: m}, w.chores(nil))
	w.must(err)
	servicetest.Go(t, r.Run)
	eventually.True(t, "the gauge is 1", func() bool {
		_, found := m.Load("outboxgen_count_incomplete[queue chores] 1")
		return found
	})
}

// uncountableStore has so many jobs that a full count times out.
type uncountableStore struct{ jobs.Store }

func (s uncountableStore) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, uncountableDB{parts.Of(s.Store).Jobs})
}

type uncountableDB struct{ jobstore.DB }

func (uncountableDB) Count(_ context.Context, s jobstore.Scan) ([]jobstore.Count, error) {
	if s.Limit == math.MaxInt32 {
		return nil, context.DeadlineExceeded
	}
	return []jobstore.Count{{Jobs: s.Limit}}, nil
}

// jobGauges keeps the last count of jobs in each state.
type jobGauges struct{ sync.Map }

func (g *jobGauges) Observe(m metrics.Measurement) {
	if m.Metric == metric.Jobs {
		g.Store(m.LabelValues[1], m.Value)
	}
}

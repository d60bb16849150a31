package outbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// observe passes a measurement to the Observer, if there is one.
func (c Config) observe(m *metrics.Metric, value float64, labelValues ...string) {
	if c.Observer != nil {
		c.Observer.Observe(m.With(value, labelValues...))
	}
}

// reportPurged logs and measures that dead letters were deleted.
func (c Config) reportPurged(deadLetters int) {
	c.Logger.Warn("outbox: deleted expired dead letters",
		"events", deadLetters)
	c.observe(metric.Purged, float64(deadLetters))
}

type observerKey struct{}

// ContextWithObserver returns a context in which enqueue functions report the metric
// outboxgen_enqueued_total to o. It can wrap a service's root context. Inboxes do this for their
// handlers, using the observer passed to Observe.
func ContextWithObserver(ctx context.Context, o metrics.Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// eventCounts counts events by metric, topic and type, so that each group needs one measurement.
type eventCounts map[eventGroup]int

type eventGroup struct {
	metric      *metrics.Metric
	topic, name string
	version     int32
}

func (counts eventCounts) report(o metrics.Observer) {
	for g, n := range counts {
		o.Observe(g.metric.With(float64(n), g.topic, eventstore.TypeName(g.name, int(g.version))))
	}
}

// observeEnqueued counts rows for the observer of ctx, if it has one.
func observeEnqueued(ctx context.Context, rows []storage.Row) {
	o, _ := enclosing.Value(ctx, observerKey{}).(metrics.Observer)
	if o == nil {
		return
	}
	counts := eventCounts{}
	for i := range rows {
		counts[eventGroup{metric.Enqueued, rows[i].Topic, rows[i].Type, rows[i].Version}]++
	}
	counts.report(o)
}

// verdictMetrics are the metrics that count events by how they were settled.
var verdictMetrics = map[ledger.Verdict]*metrics.Metric{
	ledger.Published: metric.Published, ledger.Retried: metric.Retried,
	ledger.Dead: metric.Dead, ledger.Blocking: metric.Dead,
}

// observeSettled counts events by verdict. missing is how many of them the settle did not change.
func (c Config) observeSettled(events []*ledger.Event, missing int) {
	if c.Observer == nil {
		return
	}
	counts := eventCounts{}
	for _, e := range events {
		if m := verdictMetrics[e.Verdict]; m != nil {
			counts[eventGroup{m, e.Topic, e.Type, e.Version}]++
		}
	}
	counts.report(c.Observer)
	if missing > 0 {
		c.observe(metric.FencedOff, float64(missing))
	}
}

// observeState measures the present state of the relay and of the outbox. Topics that have nothing
// left are reported once more, so that their gauges fall to 0; reported remembers them.
func (r *Relay) observeState(reported map[string]bool) {
	if r.config.Observer == nil {
		return
	}
	s := r.Stats()
	r.config.observe(metric.RelayUp, oneIf(s.Shards > 0 || !r.health.isFailing(counting)))
	r.config.observe(metric.PruningUp,
		oneIf(!r.config.PauseMaintenance && !r.health.isFailing(tidying)), "outbox")
	r.config.observe(metric.CountIncomplete, oneIf(r.upkeep.census.Partial()), "outbox")
	r.config.observe(metric.InFlight, float64(s.InFlight))
	r.config.observe(metric.HeldKeys, float64(s.Held))
	r.config.observe(metric.Shards, float64(s.Shards))
	r.config.observe(metric.Listening, oneIf(s.Listening))
	if r.upkeep.backlog.Load() != nil {
		for _, t := range r.config.Types {
			if !t.External {
				reported[t.Topic] = true // an empty topic reports 0
			}
		}
	}
	now := map[string]TopicStats{}
	for _, t := range s.Topics {
		now[t.Topic], reported[t.Topic] = t, true
	}
	for topic := range reported {
		t, found := now[topic]
		r.config.observe(metric.Unreachable, oneIf(t.Open), topic)
		r.config.observe(metric.Pending, float64(t.Pending), topic)
		r.config.observe(metric.Retrying, float64(t.Retrying), topic)
		r.config.observe(metric.Oldest, t.Oldest.Seconds(), topic)
		r.config.observe(metric.DeadLetters, float64(t.DeadLetters), topic)
		r.config.observe(metric.Delayed, float64(t.Delayed), topic)
		if !found {
			delete(reported, topic)
		}
	}
}

// oneIf returns 1 if a condition is true, and 0 otherwise.
func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

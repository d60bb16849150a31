// Package metrics describes what relays and consumers measure. An Observer passes it on to the
// metrics library of your choice; docs/metrics.md has the table, and an example.
package metrics

// Observer receives measurements. Observe may be called concurrently, and often enough that it
// should neither block nor do I/O; the libraries for Prometheus and OpenTelemetry are made so.
type Observer interface {
	Observe(Measurement)
}

// Measurement is a value of a metric. Later versions may add metrics, which an Observer can ignore.
type Measurement struct {
	*Metric
	// LabelValues belong to the metric's Labels, in their order.
	LabelValues []string
	// Value is what a counter grows by, the present value of a gauge, or one value of a histogram.
	Value float64
}

// Metric describes a metric. Its labels have few values: names from the catalogue, and words of
// this module. Keys, ids and payloads are never among them.
type Metric struct {
	Name   string // as Prometheus writes it, with its unit
	Kind   Kind
	Labels []string
	Help   string
}

// With returns a measurement of the metric.
func (m *Metric) With(value float64, labelValues ...string) Measurement {
	return Measurement{Metric: m, LabelValues: labelValues, Value: value}
}

// Kind says what the values of a metric are.
type Kind int

const (
	// Counter is a number that only grows: each measurement adds to it.
	Counter Kind = iota
	// Gauge is a number that replaces the one before.
	Gauge
	// Histogram collects times in seconds.
	Histogram
)

// String returns the kind as Prometheus calls it.
func (k Kind) String() string { return [...]string{"counter", "gauge", "histogram"}[k] }

// What relays measure. Type is that of an event, such as order.placed@1.
var (
	Published = &Metric{"outboxgen_published_total", Counter, []string{"topic", "type"},
		"Events that the broker has acknowledged."}
	Retried = &Metric{"outboxgen_retried_total", Counter, []string{"topic", "type"},
		"Attempts that failed, after which the event waits for another one."}
	Dead = &Metric{"outboxgen_dead_total", Counter, []string{"topic", "type"},
		"Events that became dead letters."}
	Purged = &Metric{"outboxgen_purged_total", Counter, nil,
		"Dead letters that were deleted, since relay.dead_retention has ended."}
	FencedOff = &Metric{"outboxgen_fenced_off_total", Counter, nil,
		"Events that the relay could not settle, since another relay owned their shard or they " +
			"were gone. They may be published twice."}
	LeasesLost = &Metric{"outboxgen_leases_lost_total", Counter, nil,
		"Restarts of the relay, since its lease had ended or the database had gone back in time."}
	PublishTime = &Metric{"outboxgen_publish_seconds", Histogram, []string{"topic"},
		"How long the broker took for one event, or one batch."}
	InFlight = &Metric{"outboxgen_in_flight", Gauge, nil,
		"Events that the relay has read and not yet settled."}
	HeldKeys = &Metric{"outboxgen_held_keys", Gauge, nil,
		"Keys that wait for another attempt at an event, their later events with them."}
	Shards = &Metric{"outboxgen_shards", Gauge, nil,
		"Shards that the relay owns. Over all relays they add up to relay.shards."}
	Listening = &Metric{"outboxgen_listening", Gauge, nil,
		"1 if notifications of other processes arrive, and 0 if their events are found by polling."}
	Unreachable = &Metric{"outboxgen_unreachable", Gauge, []string{"topic"},
		"1 if the topic cannot be reached, so that its events wait, and 0 otherwise."}
)

// What relays count in the whole outbox, every ten seconds, whichever relay is to publish it.
var (
	Pending = &Metric{"outboxgen_pending", Gauge, []string{"topic"},
		"Events that are committed and not yet published, those that wait for another attempt " +
			"included."}
	Retrying = &Metric{"outboxgen_retrying", Gauge, []string{"topic"},
		"Pending events that wait for another attempt."}
	Oldest = &Metric{"outboxgen_oldest_pending_seconds", Gauge, []string{"topic"},
		"How long ago the oldest pending event was enqueued."}
	DeadLetters = &Metric{"outboxgen_dead_letters", Gauge, []string{"topic"},
		"Dead letters that wait for an operator."}
)

// Delayed is counted as those are.
var Delayed = &Metric{"outboxgen_delayed", Gauge, []string{"topic"},
	"Delayed events that are not due yet."}

// What consumers measure.
var (
	Handled = &Metric{"outboxgen_handled_total", Counter, []string{"consumer", "type", "outcome"},
		"Deliveries, by what became of them."}
	Replayed = &Metric{"outboxgen_replayed_total", Counter, []string{"consumer", "type"},
		"Dead messages that were applied after all, since an operator had them replayed."}
	HandleTime = &Metric{"outboxgen_handle_seconds", Histogram, []string{"consumer", "type"},
		"How long a delivery took that was applied, with its transaction."}
)

// Every replica of a consumer reads these from the database during its upkeep.
var (
	DeadMessages = &Metric{"outboxgen_dead_messages", Gauge, []string{"consumer"},
		"Parked and blocking messages in the dead inbox, counted up to 10,000."}
	BlockingMessages = &Metric{"outboxgen_blocking_messages", Gauge, []string{"consumer"},
		"Dead messages that block later events of their key."}
)

// Enqueued is measured by whoever enqueues (outbox.ContextWithObserver).
var Enqueued = &Metric{"outboxgen_enqueued_total", Counter, []string{"topic", "type"},
	"Events that were enqueued, also if the transaction was rolled back afterwards."}

// All returns every metric, in the order of docs/metrics.md.
func All() []*Metric {
	return []*Metric{
		Published, Retried, Dead, Purged, FencedOff, LeasesLost, PublishTime, InFlight, HeldKeys,
		Shards, Listening, Unreachable,
		Pending, Retrying, Oldest, DeadLetters, Delayed, Handled, Replayed,
		HandleTime, Enqueued, DeadMessages, BlockingMessages, MissingEvents, ReconcileErrors,
		JobAttempts, JobsExpired, JobTime, JobWait, Jobs, OldestJob,
	}
}

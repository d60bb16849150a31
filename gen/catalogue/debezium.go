package catalogue

import (
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var relayModes = []string{"poll", "debezium"}

func (d *decoder) relayMode(p source.Pair, r *Relay) {
	var mode string
	d.choose(p, relayModes, &mode)
	r.Debezium = mode == "debezium"
}

// markCapturedEvents marks the events that Debezium publishes, and reports the features that need a
// polling relay.
func (k *checker) markCapturedEvents() {
	if !k.Relay.Debezium {
		return
	}
	if engine := k.Database.Engine; engine != "" && engine != "postgresql" {
		k.add(diag.New(diag.DebeziumUnsupported, k.Database.Pos,
			"relay.mode debezium needs the engine postgresql, not %s", engine).
			WithHelp("remove relay.mode"))
		return
	}
	for _, e := range k.eventDrafts {
		if e.External {
			continue
		}
		e.Captured = true
		if e.WireType != "" || e.Envelope.Kind != "" {
			k.add(diag.New(diag.DebeziumUnsupported, e.Pos,
				"Debezium publishes only binary CloudEvents with the type name@version").
				WithHelp("remove the wire_type of %s and its topic's envelope", e.TypeName()))
		}
		if e.Schema.Codec != "" {
			k.add(diag.New(diag.DebeziumUnsupported, e.Pos, "Debezium publishes only JSON").
				WithHelp("remove the codec of the topic %s, or relay.mode", e.Topic))
		}
		if e.Retry != (Retry{}) {
			k.add(diag.New(diag.DebeziumUnsupported, e.Pos,
				"Debezium cannot apply a retry policy: it retries until Kafka accepts the event").
				WithHelp("remove retry from %s and from defaults", e.TypeName()))
		}
		if e.MaxBytes == 0 {
			k.add(diag.New(diag.DebeziumUnsupported, e.Pos,
				"max_bytes is required, because one oversized event stops Debezium").
				WithHelp("add max_bytes: 262144 to %s", e.TypeName()))
		}
	}
}

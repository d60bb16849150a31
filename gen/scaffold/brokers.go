package scaffold

// Brokers lists the brokers that a scaffolded program supports. With none, the program has no relay
// and no consumers. With local, the relay calls the consumers directly.
var Brokers = []string{
	"nats", "none", "kafka", "rabbitmq", "redis", "sqs", "pubsub", "debezium", "webhook", "local",
}

// brokerView describes a broker to the templates.
type brokerView struct {
	Package string   // below runtime/publish, or "" for none
	System  string   // as OpenTelemetry names it
	Usage   []string // lines for the program's package comment
}

const (
	kafkaUsage = "Set KAFKA_BROKERS (host:port,...). OUTBOXGEN_KAFKA_* variables add TLS and SASL."
	queueUsage = "Start other services first: a queue receives only events published after its " +
		"creation."
)

// Remote reports whether messages leave the process. Only then does the transport read environment
// variables or need a codec.
func (b brokerView) Remote() bool { return b.Package != "" && b.Package != "local" }

// CarriesBytes reports whether the transport supports plain Protobuf.
func (b brokerView) CarriesBytes() bool {
	return b.Remote() && b.Package != "sqs" && b.Package != "webhook"
}

var brokerViews = map[string]brokerView{
	"none": {System: "none", Usage: []string{
		"This program runs no relay and no consumers. To handle events without a broker,",
		"write the program with --broker local instead.",
	}},
	"local": {"local", "local", []string{
		"There is no broker: the relay passes each event to this program's consumers.",
	}},
	"nats": {"nats", "nats", []string{
		"Set NATS_URL. OUTBOXGEN_NATS_* variables add TLS and credentials.",
	}},
	"kafka": {"kafka", "kafka", []string{kafkaUsage}},
	"debezium": {"kafka", "kafka", []string{
		kafkaUsage,
		"Create a connector from debezium.json. The relay removes the events that it has",
		"published. With OUTBOX_POLL=true, the relay publishes them itself.",
		"A topic that is too small for the connector's records prevents start-up, unless",
		"OUTBOXGEN_KAFKA_ALLOW_SMALL_TOPICS=true, which is safe in Connect's exactly-once mode.",
	}},
	"rabbitmq": {"rabbitmq", "rabbitmq", []string{
		"Set RABBITMQ_URL (amqp://user:password@host/vhost).", queueUsage,
	}},
	"redis": {"redis", "redis", []string{
		"Set REDIS_URL (redis://user:password@host:6379). The scheme rediss adds TLS.",
		"The server needs appendonly yes. Events wait in the outbox for a majority of the servers.",
	}},
	"sqs": {"sqs", "aws_sqs", []string{
		"Set SNS_TOPIC_PREFIX (arn:aws:sns:REGION:ACCOUNT:).", queueUsage,
	}},
	"pubsub": {"pubsub", "gcp_pubsub", []string{
		"Set PUBSUB_PROJECT_ID. The program uses Application Default Credentials.",
		"Give all replicas the same regional PUBSUB_ENDPOINT, which keeps each key in order.",
		"Start other services first: a subscription receives only events published after its",
		"creation.",
	}},
	"webhook": {"webhook", "webhook", []string{
		"Set WEBHOOK_SECRETS (whsec_...,...) and WEBHOOK_URL.",
		"Consumers receive events on WEBHOOK_LISTEN (default 127.0.0.1:8090).",
		"For other systems, set WEBHOOK_SENDERS (TOPIC=stripe,TOPIC=github) and",
		"WEBHOOK_<TOPIC>_SECRETS.",
	}},
}

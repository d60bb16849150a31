package outboxkafka

import (
	"cmp"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	allowSmallVariable  = "OUTBOXGEN_KAFKA_ALLOW_SMALL_TOPICS"
	requestVariable     = "OUTBOXGEN_KAFKA_MAX_REQUEST_BYTES"
	compressionVariable = "OUTBOXGEN_KAFKA_COMPRESSION"
)

// TransportFromEnv returns a transport that is configured by KAFKA_BROKERS, OUTBOX_POLL and the
// OUTBOXGEN_KAFKA_ variables listed in docs/transports/kafka.md. Variables override config, and
// options override variables. If a variable is invalid, the transport's methods return an error.
func TransportFromEnv(config TransportConfig, options ...kgo.Opt) *Transport {
	var env transport.Env
	addresses := cmp.Or(env.String("KAFKA_BROKERS"), "127.0.0.1:9092")
	if strings.ContainsAny(addresses, "@/") {
		env.Errorf("KAFKA_BROKERS is not a list of host:port; remove schemes and credentials")
	}
	all := []kgo.Opt{kgo.SeedBrokers(broker.List(addresses)...)}
	if secure := env.ReloadingTLS("OUTBOXGEN_KAFKA_TLS"); secure() != nil {
		all = append(all, tlsOptions(secure, options)...)
	}
	if mechanism := mechanismFrom(&env); mechanism != nil {
		all = append(all, kgo.SASL(mechanism))
	}
	config.Partitions = cmp.Or(env.Count("OUTBOXGEN_KAFKA_PARTITIONS", math.MaxInt32),
		config.Partitions)
	config.Replicas = cmp.Or(env.Count("OUTBOXGEN_KAFKA_REPLICAS", math.MaxInt16), config.Replicas)
	config.Poll = env.Bool("OUTBOX_POLL") || config.Poll
	config.AllowSmallTopics = env.Bool(allowSmallVariable) || config.AllowSmallTopics
	if env.String(acceptVariable) != "" {
		config.AcceptLoss = env.Bool(acceptVariable)
	}
	p := &config.Publisher
	p.MaxRequestBytes = cmp.Or(env.Count(requestVariable, maxRequestBytes), p.MaxRequestBytes)
	p.Compression = cmp.Or(strings.ToLower(env.String(compressionVariable)), p.Compression)
	if _, err := p.options(nil); err != nil {
		env.Errorf("%w", err)
	}
	t := NewTransport(append(all, options...), config)
	t.env = env
	return t
}

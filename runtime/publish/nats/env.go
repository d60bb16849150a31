package outboxnats

import (
	"cmp"
	"log/slog"
	"math"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const domainVariable = "OUTBOXGEN_NATS_DOMAIN"

// TransportFromEnv returns a transport that is configured by NATS_URL and the OUTBOXGEN_NATS_
// variables listed in docs/transports/nats.md. It connects on first use. Variables override config,
// and options override variables. If a variable is invalid, the transport's methods return an
// error.
func TransportFromEnv(config TransportConfig, options ...nats.Option) *Transport {
	var env transport.Env
	urls, options := connectionFrom(&env, options)
	config.MaxStreamBytes = cmp.Or(int64(env.Count(streamBytesVariable, math.MaxInt)),
		config.MaxStreamBytes)
	if text := env.String(maxAgeVariable); text != "" {
		var err error
		if config.MaxAge, err = broker.ParseAge(text); err != nil {
			env.Errorf("%s: %w", maxAgeVariable, err)
		}
	}
	config.Replicas = cmp.Or(env.Count("OUTBOXGEN_NATS_REPLICAS", 5), config.Replicas)
	config.Partitions = cmp.Or(env.Count("OUTBOXGEN_NATS_PARTITIONS", maxPartitions),
		config.Partitions)
	if env.String(acceptVariable) != "" {
		config.AcceptLoss = env.Bool(acceptVariable)
	}
	domain := env.String(domainVariable)
	if strings.ContainsAny(domain, ".*> \t\r\n") {
		env.Errorf("%s must not contain a dot, a wildcard or a space", domainVariable)
	}

	t := NewTransport(nil, config)
	t.env = env
	t.dial = func() (jetstream.JetStream, error) {
		conn, err := nats.Connect(urls, options...)
		if err != nil {
			return nil, err
		}
		t.opened.Add(conn.Close)
		if domain != "" {
			return jetstream.NewWithDomain(conn, domain)
		}
		return jetstream.New(conn)
	}
	return t
}

// logError replaces the client's handler, which writes to standard error.
func logError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if !strings.Contains(err.Error(), userInfoSubject) { // Check reports this
		slog.Warn("outboxnats: the connection reported an error", "error", err)
	}
}

package outboxredis

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Replicas is the number of the server's replicas that must have an event before it counts as
	// published. By default it is enough for a majority of the servers, which include the primary.
	// A replica that has been away for a minute no longer counts, unless it is the last one and the
	// catalogue has no relay.retention.
	Replicas int
	// AcceptLoss accepts that the server can lose events. No topic is then held, and events wait
	// for no replica unless Replicas is set. Check still reports eviction, and a loss that has
	// happened.
	AcceptLoss bool
	// Retention is how long the service's own streams keep an entry. An entry stays longer until
	// every group has acknowledged it. Defaults to 24 h.
	Retention time.Duration
	// Lease is how long a consumer waits for a process that has died, before another process
	// continues. Defaults to 10 s.
	Lease time.Duration
}

// Transport connects a service to Redis Streams. A topic is the stream of the same name, and a
// consumer has the group that transport.Topology.Group names on each of its streams.
type Transport struct {
	transport.Base
	server *server
	config TransportConfig
	env    transport.Env // has any errors of the configuration
	opened broker.Closers
}

// NewTransport returns a transport, which connects on first use. The URL has the form of REDIS_URL.
// If it or config is invalid, the transport's methods return an error.
func NewTransport(url string, config TransportConfig) *Transport {
	var env transport.Env
	a, err := parseURL(url)
	if err != nil {
		env.Errorf("outboxredis: %w", err)
	}
	s := &server{address: func() *address { return a }, tls: func() *tls.Config { return nil }}
	return newTransport(s, config, env)
}

func newTransport(s *server, config TransportConfig, env transport.Env) *Transport {
	config.Retention = cmp.Or(config.Retention, 24*time.Hour)
	config.Lease = cmp.Or(config.Lease, 10*time.Second)
	if config.Replicas < 0 || config.Retention < 0 || config.Lease < time.Second {
		env.Errorf("outboxredis: a setting is negative, or Lease is below 1 s")
	}
	return &Transport{server: s, config: config, env: env}
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error {
	_ = t.opened.Close() // which cannot fail
	if c := t.server.client.Swap(nil); c != nil {
		_ = c.Close() // fails only for connections that are already broken
	}
	return nil
}

// Ensure implements transport.Transport. It also creates the streams of other services, so that a
// consumer's group exists before their first events.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	if err := t.env.Err(); err != nil {
		return err
	}
	var wanted []subject
	for _, c := range topology.Consumers {
		for _, topic := range c.AllTopics() {
			wanted = append(wanted, subject{topic, topology.Group(c)})
		}
	}
	for _, topic := range topology.Topics {
		wanted = append(wanted, subject{stream: topic})
	}

	log := cmp.Or(topology.Logger, slog.Default())
	for _, s := range wanted {
		isLost, err := t.server.create(ctx, s, false)
		switch {
		case err != nil:
			return setupError(fmt.Errorf("set up the stream %s: %w", s.stream, err))
		case isLost:
			log.ErrorContext(ctx, "outboxredis: the group was missing"+lossAdvice,
				"topic", s.stream, "group", s.group)
		case s.group == "":
			t.server.identify(ctx, s.stream)
			t.recordRetention(ctx, s.stream, "nx") // until a relay records its own
			// The relay repeats this, but a replica may be down by then.
			_, _ = t.server.requiredReplicas(ctx, s.stream, t.config, topology)
		}
	}
	return nil
}

// CheckCodecs implements transport.Transport. It accepts only Protobuf without framing.
func (t *Transport) CheckCodecs(topology transport.Topology) error {
	return codecs.Encoder{Codec: topology.Codec}.Check(topology)
}

// Publisher implements transport.Transport. Unless the topology is ReadOnly, the transport also
// trims the streams to which the service publishes, during this call and then until Close.
func (t *Transport) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	if err := t.env.Err(); err != nil {
		return nil, err
	}
	encoder := codecs.Encoder{Codec: topology.Codec}
	p := &publisher{server: t.server, config: t.config, topology: topology, encoder: encoder}
	t.opened.Add(func() { p.isClosed.Store(true) })
	if topology.ReadOnly {
		return p, nil
	}

	// A relay that runs only once may close the transport at once, so wait for the first trims.
	trimming, cancel := context.WithCancel(context.WithoutCancel(ctx))
	t.opened.Add(cancel)
	tried := make(chan struct{}, len(topology.Topics))
	for _, topic := range topology.Topics {
		go t.maintain(trimming, topic, topology, sync.OnceFunc(func() { tried <- struct{}{} }))
	}
	for range topology.Topics {
		select {
		case <-tried:
		case <-ctx.Done():
		}
	}
	return p, nil
}

package outboxpubsub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"cloud.google.com/go/pubsub/v2"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Topics maps topics of the catalogue to Pub/Sub topics with other names. A value is a topic's
	// id, or projects/PROJECT/topics/ID for a topic of another project.
	Topics map[string]string
	// Subscriptions likewise names the subscriptions of some consumers. A key has the form
	// CONSUMER/TOPIC. The default id is transport.Topology.Group, a tilde and the topic.
	Subscriptions map[string]string
	// AckDeadline is the delay before a crashed replica's messages are redelivered, from 1 s to
	// 10 min. Handlers may run for longer. Defaults to 10 s.
	AckDeadline time.Duration
	// MaxMessages is the number of a subscription's unacknowledged messages at which a replica
	// stops pulling. If failing events and their successors reach it, other keys wait too.
	// Defaults to 2,000.
	MaxMessages int
	// StopWait is how long a stopping subscriber waits for the answer to its last pull. Messages in
	// an abandoned answer are redelivered only after their deadline. Defaults to 2 s.
	StopWait time.Duration
	// AcceptLoss accepts that a subscription's filter or expiry can lose events. No topic is then
	// held, and Check does not report those settings.
	AcceptLoss bool
}

func (c TransportConfig) withDefaults() TransportConfig {
	c.AckDeadline = cmp.Or(c.AckDeadline, minAckDeadline).Truncate(time.Second)
	c.MaxMessages = cmp.Or(c.MaxMessages, 2000)
	c.StopWait = cmp.Or(c.StopWait, 2*time.Second)
	return c
}

func (c TransportConfig) validate() error {
	switch {
	case c.AckDeadline < time.Second || c.AckDeadline > maxAckDeadline:
		return errors.New("AckDeadline must be from 1 s to 10 min")
	case c.MaxMessages < 0 || c.StopWait < 0:
		return errors.New("MaxMessages and StopWait must not be negative")
	}
	return nil
}

// These are Pub/Sub's limits on the settings of a subscription.
const (
	minAckDeadline = 10 * time.Second
	maxAckDeadline = 10 * time.Minute
	maxRetention   = 31 * 24 * time.Hour
)

// Transport connects a service to Pub/Sub. A consumer has one subscription for each of its topics.
//
// Its publisher implements outbox.BatchPublisher and outbox.SizeLimiter. Its subscribers work as
// described at subscribe.Subscriber, and have that type's methods Stats and HeldBytes. Their Lag
// method returns the error of a failing pull, and otherwise errors.ErrUnsupported, because only
// Cloud Monitoring knows the backlog.
type Transport struct {
	transport.Base
	config        TransportConfig
	project       func() (*project, error)
	env           transport.Env
	opened        broker.Closers
	lacksEndpoint bool // see projectFor
}

// NewTransport returns a transport for the client's project. It sends no request, and its Close
// method leaves the client open. If config is invalid, the transport's methods return an error.
//
// The transport cannot replace the client's connections if they go silent, as that of
// TransportFromEnv does. Give the client keepalive parameters instead. Also give every replica's
// client the same regional endpoint, because Pub/Sub keeps a key's order only within a region.
func NewTransport(client *pubsub.Client, config TransportConfig) *Transport {
	t := &Transport{}
	t.configure(config, func() (currentClient, error) {
		if client == nil {
			return nil, errors.New("the client is nil")
		}
		return func() *pubsub.Client { return client }, nil
	})
	return t
}

// configure makes the transport call open on first use.
func (t *Transport) configure(config TransportConfig, open func() (currentClient, error)) {
	t.config = config.withDefaults()
	t.project = sync.OnceValues(func() (*project, error) {
		if err := errors.Join(t.env.Err(), t.config.validate()); err != nil {
			return nil, fmt.Errorf("outboxpubsub: %w", err)
		}
		client, err := open()
		if err != nil {
			return nil, fmt.Errorf("outboxpubsub: %w", err)
		}
		return &project{client: client, config: t.config}, nil
	})
}

// projectFor returns the project, unless the service publishes without a fixed endpoint. The
// default endpoint leads each relay to its nearest region.
func (t *Transport) projectFor(topology transport.Topology) (*project, error) {
	if t.lacksEndpoint && len(topology.Topics) > 0 && t.env.Err() == nil {
		return nil, errors.New("outboxpubsub: Pub/Sub keeps a key's order only within a region; " +
			"give all replicas the same PUBSUB_ENDPOINT, such as " +
			"europe-west1-pubsub.googleapis.com:443")
	}
	return t.project()
}

// CheckCodecs implements transport.Transport. It accepts only Protobuf without framing.
func (t *Transport) CheckCodecs(topology transport.Topology) error {
	return codecs.Encoder{Codec: topology.Codec}.Check(topology)
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	_ context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	p, err := t.projectFor(topology)
	if err != nil {
		return nil, err
	}
	result := &publisher{project: p, encoder: codecs.Encoder{Codec: topology.Codec}}
	for _, c := range topology.Consumers {
		result.subscriptions = append(result.subscriptions, p.subscriptionsOf(topology, c)...)
	}
	return result, nil
}

// Retention implements transport.Transport. It returns the longest retention that a topic or a
// subscription can have.
func (t *Transport) Retention(context.Context, string) (time.Duration, error) {
	return maxRetention, nil
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error { return t.opened.Close() }

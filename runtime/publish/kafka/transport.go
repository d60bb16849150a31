package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Partitions is the partition count of new topics. Choose as many as a topic will ever need,
	// because adding partitions later moves keys and breaks their order. Defaults to 12.
	Partitions int
	// Replicas is the replica count of new topics. If it is zero, they get 3, or one for each
	// broker of a smaller cluster, but never fewer than the cluster's default.
	Replicas int
	// AcceptLoss accepts that a topic can lose events. No topic is then held, and Check reports
	// neither such settings nor too few replicas.
	AcceptLoss bool
	// Poll makes the relay publish events itself, even if the catalogue assigns that to Debezium.
	Poll bool
	// AllowSmallTopics is as in SweeperConfig. Without it, such topics keep the whole service from
	// starting.
	AllowSmallTopics bool
	// Publisher configures the publisher.
	Publisher PublisherConfig
}

// Transport connects a service to Kafka. Each consumer has the consumer group that
// transport.Topology.Group names. If Debezium publishes the events, the publisher is a [Sweeper].
type Transport struct {
	transport.Base
	options []kgo.Opt
	config  TransportConfig
	env     transport.Env
	opened  broker.Closers
}

// NewTransport returns a transport, which does not connect yet. The options name the brokers and
// configure the connection:
//
//	[]kgo.Opt{kgo.SeedBrokers("kafka:9092"), kgo.DialTLS(), kgo.SASL(mechanism)}
//
// They may also tune the client. The publisher rejects options that would weaken its guarantees,
// such as kgo.RequiredAcks.
func NewTransport(options []kgo.Opt, config TransportConfig) *Transport {
	config.Partitions = cmp.Or(config.Partitions, 12)
	return &Transport{options: options, config: config}
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error { return t.opened.Close() }

// Ensure implements transport.Transport. Kafka keeps messages for groups that do not exist yet, so
// it creates only topics. It skips a topic that the user may not describe, and another service's
// topic that an ACL or the cluster's policy forbids it to create; Check reports both.
//
// If Debezium publishes the events, the service's new topics accept the connector's largest record,
// and an existing one that does not is an error; see CheckLimits.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	client, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, topic := range t.topics(topology) {
		_, err := locate(ctx, client, topic.name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = t.createTopic(ctx, client, topic)
			if isAny(err, forbidden) || errors.Is(err, kerr.PolicyViolation) {
				if !topology.Publishes(topic.name) {
					continue
				}
				return fmt.Errorf("outboxkafka: %w; have an administrator create it", err)
			}
		} else if err != nil {
			err = fmt.Errorf("topic %s: %w", topic.name, err)
		}
		if err != nil && !isAny(err, forbidden) {
			return setupError(err)
		}
	}
	_, err = t.recordLimits(topology).check(ctx, client) // Check reports the warnings
	return err
}

func (t *Transport) createTopic(ctx context.Context, client *kgo.Client, topic topicConfig) error {
	_, err := findOrCreate(ctx, client, topic)
	if t.config.AllowSmallTopics && topic.messageBytes > 0 && isAny(err, refusedSetting) {
		topic.messageBytes = 0
		_, err = findOrCreate(ctx, client, topic)
	}
	return err
}

func (t *Transport) topics(topology transport.Topology) (all []topicConfig) {
	limits := recordLimitsOf(topology.Types, false) // even with Poll, which precedes the switch
	add := func(name string, partitions int) {
		all = append(all, topicConfig{
			name: name, partitions: partitions, replicas: t.config.Replicas,
			messageBytes: limits.required(name),
		})
	}
	for _, name := range topology.AllTopics() {
		add(name, t.config.Partitions)
	}
	if t.sweeperGroup(topology) != "" {
		add(topology.HeartbeatTopic, 1)
	}
	return all
}

// sweeperGroup returns "" if the relay publishes the events.
func (t *Transport) sweeperGroup(topology transport.Topology) string {
	if topology.HeartbeatTopic == "" || t.config.Poll {
		return ""
	}
	return topology.Group(transport.Consumer{Name: "outbox-sweeper"})
}

// CheckCodecs implements transport.Transport.
func (t *Transport) CheckCodecs(topology transport.Topology) error {
	return codecs.Encoder{Codec: topology.Codec, Framed: true}.Check(topology)
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	_ context.Context, topology transport.Topology,
) (_ outbox.Publisher, err error) {
	if err := t.env.Err(); err != nil {
		return nil, err
	}
	var p interface {
		outbox.Publisher
		Close()
	}
	if group := t.sweeperGroup(topology); group != "" {
		p, err = NewSweeper(t.options, SweeperConfig{
			Group: group, AllowSmallTopics: t.config.AllowSmallTopics,
			AcceptLoss: t.config.AcceptLoss,
		})
	} else {
		config := t.config.Publisher
		config.Codec = cmp.Or(config.Codec, topology.Codec)
		config.AcceptLoss = config.AcceptLoss || t.config.AcceptLoss
		p, err = newPublisher(t.options, config)
	}
	if err != nil {
		return nil, err
	}
	t.opened.Add(p.Close)
	return p, nil
}

// Subscriber implements transport.Transport. A killed replica holds its partitions for 10 s, unless
// the options set kgo.SessionTimeout.
func (t *Transport) Subscriber(
	_ context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	if err := t.env.Err(); err != nil {
		return nil, err
	}
	config.MaxHeldBytes = cmp.Or(config.MaxHeldBytes, broker.DefaultMaxHeldBytes)
	s, err := newSubscriber(slices.Concat(
		[]kgo.Opt{kgo.SessionTimeout(10 * time.Second)}, t.options,
		[]kgo.Opt{kgo.ConsumerGroup(topology.Group(c)), kgo.ConsumeTopics(c.AllTopics()...)},
	), c.Handler, config)
	if err != nil {
		return nil, err
	}
	s.topics = c.AllTopics()
	return s, nil
}

// connect returns an authenticated client for administrative requests.
func (t *Transport) connect(ctx context.Context) (*kgo.Client, error) {
	if err := t.env.Err(); err != nil {
		return nil, err
	}
	// Later versions omit the user's rights on a group that does not exist yet.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.DescribeGroups), 5)
	limits, err := t.config.Publisher.options(t.options) // for Check to inspect
	if err != nil {
		return nil, fmt.Errorf("outboxkafka: config: %w", err)
	}
	client, err := kgo.NewClient(slices.Concat(
		[]kgo.Opt{kgo.MaxVersions(versions), kgo.DisableClientMetrics()}, limits, t.options)...)
	if err != nil {
		return nil, fmt.Errorf("outboxkafka: %w", err)
	}
	if err := client.Ping(ctx); err != nil {
		client.Close()
		return nil, setupError(err)
	}
	return client, nil
}

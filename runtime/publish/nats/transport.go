package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// Replicas is the replica count of new streams. By default it is three, or as many as the
	// servers and the account allow.
	Replicas int
	// AcceptLoss accepts that a stream can lose events. No topic is then held, and Check reports
	// neither such settings nor too few replicas.
	AcceptLoss bool
	// Partitions is how many replicas of a consumer can work at once; see OrderedConfig.
	Partitions int
	// MaxStreamBytes limits the size of new streams. A full stream refuses events, which then wait
	// in the outbox. By default there is no limit, unless the account requires one. A stream then
	// gets an equal share of the account's storage, up to 1 GiB.
	MaxStreamBytes int64
	// MaxAge is how long new streams keep a message, even an unhandled one. Defaults to no limit.
	MaxAge time.Duration
	// Publisher configures the publisher.
	Publisher PublisherConfig
}

// Transport connects a service to JetStream. A topic that no stream covers gets a stream of its own
// name. A consumer has an [OrderedSubscriber] for each topic, with the durable GROUP-TOPIC. In
// both names, punctuation other than hyphens becomes underscores.
type Transport struct {
	transport.Base
	config TransportConfig
	env    transport.Env
	dial   func() (jetstream.JetStream, error)
	opened broker.Closers

	turn      chan struct{} // guards the fields below; see with
	js        jetstream.JetStream
	publisher *Publisher
}

// NewTransport returns a transport on a connection that the caller owns; see NewPublisher.
func NewTransport(js jetstream.JetStream, config TransportConfig) *Transport {
	config.Partitions = cmp.Or(config.Partitions, 1)
	return &Transport{
		config: config, turn: make(chan struct{}, 1),
		dial: func() (jetstream.JetStream, error) { return js, nil },
	}
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error { return t.opened.Close() }

// Ensure implements transport.Transport. It creates only the streams of the service's own topics
// and, if permitted, of the others. Streams keep messages for durables that Subscriber adds later.
// For the setup command, it also raises the replicas of the streams that it has created.
func (t *Transport) Ensure(ctx context.Context, topology transport.Topology) error {
	log := cmp.Or(topology.Logger, slog.Default())
	for _, topic := range topology.AllTopics() {
		err := t.with(ctx, func(ctx context.Context) error {
			return t.ensureStream(ctx, topic, topology.Upgrade, log)
		})
		denied := errors.Is(err, nats.ErrPermissionViolation)
		if err != nil && (!denied || topology.Publishes(topic)) {
			return err
		}
	}
	return nil
}

func (t *Transport) ensureStream(
	ctx context.Context, topic string, upgrade bool, log *slog.Logger,
) error {
	switch name, err := t.js.StreamNameBySubject(ctx, topic); {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return t.withMostReplicas(1, func(replicas int) error {
			return t.createStream(ctx, topic, replicas, log)
		})
	case err != nil:
		return fmt.Errorf("outboxnats: find the stream of %s: %w", topic, err)
	case upgrade:
		return t.raiseReplicas(ctx, topic, name, log)
	}
	return nil
}

var notInName = regexp.MustCompile(`[^\w-]`)

func validName(s string) string { return notInName.ReplaceAllString(s, "_") }

func durableFor(group, topic string) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{
		Durable: validName(group + "-" + topic), FilterSubject: topic, MaxAckPending: -1,
	}
}

// CheckCodecs implements transport.Transport. It accepts only Protobuf without framing.
func (t *Transport) CheckCodecs(topology transport.Topology) error {
	return codecs.Encoder{Codec: topology.Codec}.Check(topology)
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	config := t.config.Publisher
	config.Codec = cmp.Or(config.Codec, topology.Codec)
	config.AcceptLoss = config.AcceptLoss || t.config.AcceptLoss
	if err := t.with(ctx, func(context.Context) (err error) {
		if t.publisher == nil {
			t.publisher, err = NewPublisher(t.js, config)
		}
		return err
	}); err != nil {
		return nil, err
	}
	return t.publisher, nil
}

// Subscriber implements transport.Transport. It creates missing durables. A missing stream is
// reported as outbox.ErrUnreachable, since its owner may yet create it.
func (t *Transport) Subscriber(
	ctx context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	config.MaxHeldBytes = cmp.Or(config.MaxHeldBytes, broker.DefaultMaxHeldBytes)
	all := new(subscribers)
	for _, topic := range c.AllTopics() {
		if err := t.with(ctx, func(ctx context.Context) error {
			stream, err := t.js.StreamNameBySubject(ctx, topic)
			if err != nil {
				return outbox.Unreachable(
					fmt.Errorf("outboxnats: find the stream of %s: %w", topic, err))
			}
			s, err := NewOrderedSubscriber(ctx, t.js, c.Handler, OrderedConfig{
				Stream: stream, Consumer: durableFor(topology.Group(c), topic),
				Partitions: t.config.Partitions, Subscriber: config,
			})
			all.byTopic = append(all.byTopic, s)
			return err
		}); err != nil {
			return nil, err
		}
	}
	if len(all.byTopic) == 0 {
		return nil, fmt.Errorf("outboxnats: consumer %s has no topics", c.Name)
	}
	return all, nil
}

// with connects if necessary, calls f and classifies its error. Calls take turns, because the
// server reports a denied request to the connection, not to the caller.
func (t *Transport) with(ctx context.Context, f func(context.Context) error) (err error) {
	if err := t.env.Err(); err != nil {
		return err
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return outbox.Unreachable(ctx.Err())
	}
	if t.js == nil {
		if t.js, err = t.dial(); err != nil {
			return connectError(err)
		}
	}
	switch conn := t.js.Conn(); {
	case conn.IsClosed() && !isAny(conn.LastError(), unauthenticated):
		return fmt.Errorf("outboxnats: %w", errClosed)
	case !conn.IsConnected():
		return connectError(cmp.Or(conn.LastError(), nats.ErrDisconnected))
	}
	return untilDenied(broker.IgnoreAdvice(ctx), t.js.Conn(), f)
}

// subscribers is a consumer's subscriber for all its topics.
type subscribers struct {
	byTopic []*OrderedSubscriber
	joined  broker.Signal
}

func (all *subscribers) Joined() <-chan struct{} { return all.joined.Done() }

// Run runs the subscribers until ctx ends or one of them stops.
func (all *subscribers) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	errs := make([]error, len(all.byTopic))
	var running sync.WaitGroup
	for i, s := range all.byTopic {
		running.Go(func() {
			defer stop()
			errs[i] = s.Run(ctx)
		})
	}
	for _, s := range all.byTopic {
		select {
		case <-s.Joined():
		case <-ctx.Done():
		}
	}
	if ctx.Err() == nil {
		all.joined.Fire()
	}
	running.Wait()
	return errors.Join(errs...)
}

func (all *subscribers) Lag(ctx context.Context) (lag int64, err error) {
	for _, s := range all.byTopic {
		n, failed := s.Lag(ctx)
		lag, err = lag+n, errors.Join(err, failed)
	}
	return lag, err
}

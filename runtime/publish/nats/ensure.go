package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// EnsureStream returns the named stream, creating it if necessary. Unset fields have the server's
// defaults: file storage, no limits and one replica.
//
// By default the server syncs its files every two minutes, so a power failure can lose events that
// have already left the outbox. In production use three replicas, or set sync_interval to always on
// the server. MaxAge removes messages whether or not they were handled.
//
// An existing stream is never changed. EnsureStream returns an error that names the fix if the
// stream or config would lose or refuse events, or if the stream lacks one of config's subjects or
// has fewer replicas. Other differences are ignored.
func EnsureStream(
	ctx context.Context, js jetstream.JetStream, config jetstream.StreamConfig,
) (jetstream.Stream, error) {
	if err := problem("stream", config.Name, streamProblems(config)); err != nil {
		return nil, err
	}
	stream, err := js.Stream(ctx, config.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = js.CreateStream(ctx, config)
	}
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another process was faster
		stream, err = js.Stream(ctx, config.Name)
	}
	if err != nil {
		return nil, fmt.Errorf("outboxnats: stream %s: %w", config.Name, err)
	}
	found := stream.CachedInfo().Config
	problems := streamProblems(found)
	add := problemList(&problems)
	missing := uncovered(found.Subjects, config.Subjects)
	add(len(missing) > 0, "it does not listen to %s: add it to its subjects",
		strings.Join(missing, ", "))
	add(found.Replicas < config.Replicas, "it has %d replicas, want %d: set Replicas",
		found.Replicas, config.Replicas)
	if err = problem("stream", config.Name, problems); len(missing) == 0 {
		err = broker.Advise(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	return stream, nil
}

// EnsureConsumer returns the consumer named config.Durable, creating it if necessary.
// By default it has explicit acknowledgement, unlimited MaxDeliver and MaxAckPending,
// and starts at the stream's oldest message.
//
// An existing consumer is never changed. EnsureConsumer returns an error that names the fix if the
// consumer or config would lose events, or if the consumer has a lower MaxAckPending than config,
// lacks one of its subjects, or is unused and would skip messages that config asks for. Other
// differences are ignored.
func EnsureConsumer(
	ctx context.Context, js jetstream.JetStream, stream string, config jetstream.ConsumerConfig,
) (jetstream.Consumer, error) {
	if config.Durable == "" {
		return nil, fmt.Errorf("outboxnats: a consumer of stream %s is not durable, and would "+
			"lose its position: set Durable", stream)
	}
	config.MaxDeliver = cmp.Or(config.MaxDeliver, -1)
	config.MaxAckPending = cmp.Or(config.MaxAckPending, -1)
	if err := problem("consumer", config.Durable, durableProblems(config)); err != nil {
		return nil, err
	}
	consumer, err := js.Consumer(ctx, stream, config.Durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		consumer, err = js.CreateConsumer(ctx, stream, config)
	}
	if errors.Is(err, jetstream.ErrConsumerExists) { // another process was faster
		consumer, err = js.Consumer(ctx, stream, config.Durable)
	}
	if err != nil {
		return nil, fmt.Errorf("outboxnats: consumer %s of stream %s: %w", config.Durable, stream,
			err)
	}
	problems, usable := compareDurable(ctx, js, consumer.CachedInfo(), config)
	if err = problem("consumer", config.Durable, problems); usable {
		err = broker.Advise(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	return consumer, nil
}

// compareDurable lists the problems of an existing consumer. The consumer is usable unless reading
// it would itself lose events.
func compareDurable(
	ctx context.Context, js jetstream.JetStream, info *jetstream.ConsumerInfo,
	config jetstream.ConsumerConfig,
) (problems []string, usable bool) {
	found := info.Config
	problems = durableProblems(found)
	add := problemList(&problems)
	stalls := found.MaxAckPending > 0 &&
		(config.MaxAckPending < 0 || found.MaxAckPending < config.MaxAckPending)
	add(stalls, "delivery stops once %d messages wait behind failing events: set "+
		"MaxAckPending to %d", found.MaxAckPending, config.MaxAckPending)
	var skips []string
	if config.DeliverPolicy == jetstream.DeliverAllPolicy {
		skips = policyProblems(ctx, js, info)
	}
	missing := uncovered(filters(found), filters(config))
	problemList(&skips)(len(missing) > 0, "it does not receive %s: add it to its filter",
		strings.Join(missing, ", "))
	return append(problems, skips...), len(consumerProblems(found))+len(skips) == 0
}

// durableProblems are those of a consumer that has to remember what it has handled.
func durableProblems(c jetstream.ConsumerConfig) []string {
	problems := consumerProblems(c)
	problemList(&problems)(c.InactiveThreshold > 0, "the server deletes it and its position "+
		"after %v without a subscriber: set InactiveThreshold to 0",
		c.InactiveThreshold)
	return problems
}

// filters returns the subjects that a consumer gets.
func filters(c jetstream.ConsumerConfig) []string {
	switch {
	case len(c.FilterSubjects) > 0:
		return c.FilterSubjects
	case c.FilterSubject != "":
		return []string{c.FilterSubject}
	default:
		return []string{">"}
	}
}

// problem returns an error for what is wrong with a stream or a consumer, or nil.
func problem(kind, name string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("outboxnats: %s %s: %s", kind, name, strings.Join(problems, "; "))
}

package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const maxPartitions = 32

// SubscriberConfig configures message handling. The zero value of a field selects its default.
type SubscriberConfig = subscribe.Config

// OrderedConfig configures an [OrderedSubscriber].
type OrderedConfig struct {
	// Stream is the name of an existing stream.
	Stream string
	// Consumer configures the durable consumer of each partition, as for [EnsureConsumer]. Durable
	// is required. AckWait defaults to 10 s; a killed replica's partitions pause for that long.
	Consumer jetstream.ConsumerConfig
	// Partitions is how many replicas can work at once, from 1 to 32. Defaults to 1: one replica
	// is active and the others stand by.
	//
	// Every partition reads all of the consumer's messages and skips those of other partitions.
	// Publishers and subjects therefore need no change, but the server delivers each message once
	// per partition. The number can be changed in a rolling deploy.
	Partitions int
	// Subscriber configures message handling. A replica's partitions share its Concurrency.
	Subscriber SubscriberConfig
}

// OrderedSubscriber passes the messages of a stream to an inbox, and keeps the order of each key
// across replicas, restarts, crashes and lost connections. Retries and shutdown work as described
// at [subscribe.Subscriber].
//
// Replicas divide the partitions evenly. They find each other through heartbeats on subjects under
// "_OUTBOXGEN.", which the NATS user must be allowed to publish and subscribe to. A replica that
// receives an event or version unknown to its release offers the partition to the others.
//
// Order does not depend on the heartbeats: a replica handles a message only after it has received
// every earlier unacknowledged message of the partition.
type OrderedSubscriber struct {
	conn       *nats.Conn
	stream     jetstream.Stream
	subject    string    // of the heartbeats
	partitions []*source // one durable consumer each
	floor      uint64    // messages up to this sequence were handled under another layout
	subscriber *subscribe.Subscriber
	log        *slog.Logger
	heard      broker.Signal // a replica has received its own heartbeat
	joined     broker.Signal
}

// NewOrderedSubscriber returns a subscriber that does nothing before Run. It creates missing
// durable consumers and checks existing ones as [EnsureConsumer] does.
//
// With one partition it uses the consumer named config.Consumer.Durable, so it can take over an
// existing one. With more, the consumers are named like "billing-1-of-4". They continue
// from the position reached with the previous number of partitions, whose consumers can be deleted
// once no replica uses them.
func NewOrderedSubscriber(
	ctx context.Context, js jetstream.JetStream, handler inbox.Handler, config OrderedConfig,
) (*OrderedSubscriber, error) {
	config.Partitions = cmp.Or(config.Partitions, 1)
	config.Consumer.AckWait = cmp.Or(config.Consumer.AckWait, 10*time.Second)
	if err := config.validate(js.Conn()); err != nil {
		return nil, err
	}
	if m, ok := handler.(inbox.Maintained); ok && config.Partitions > 1 {
		for _, f := range m.Config().Formats {
			if f.External && len(f.Key) > 0 { // partitionOf must not depend on the catalogue
				return nil, fmt.Errorf("outboxnats: other systems may send %s without a "+
					"partitionkey, which several partitions would reorder; use one", f.Event)
			}
		}
	}
	name := config.Consumer.Durable
	s := &OrderedSubscriber{
		conn: js.Conn(),
		log:  cmp.Or(config.Subscriber.Logger, slog.Default()).With("consumer", name),
	}
	var err error
	if s.stream, err = js.Stream(ctx, config.Stream); err != nil {
		return nil, fmt.Errorf("outboxnats: stream %s: %w", config.Stream, err)
	}
	source := standby{readsOneSubject(config.Consumer, s.stream.CachedInfo().Config.Subjects)}
	if s.subscriber, err = subscribe.New(source, handler, config.Subscriber); err != nil {
		return nil, fmt.Errorf("outboxnats: consumer %s: %w", name, err)
	}
	s.subject, err = heartbeatSubject(ctx, js, config.Stream, name, config.Partitions)
	if err != nil {
		return nil, err
	}
	if err := s.ensurePartitions(ctx, js, handler, config); err != nil {
		return nil, err
	}
	return s, nil
}

func heartbeatSubject(
	ctx context.Context, js jetstream.JetStream, stream, durable string, partitions int,
) (string, error) {
	account, err := js.AccountInfo(ctx) // connected domains may have streams of the same name
	if err != nil {
		return "", fmt.Errorf("outboxnats: account info: %w", err)
	}
	return fmt.Sprintf("_OUTBOXGEN.%s.%s.%s.%d",
		cmp.Or(account.Domain, "_"), stream, durable, partitions), nil
}

func (c OrderedConfig) validate(conn *nats.Conn) error {
	var problems []string
	add := problemList(&problems)
	add(c.Stream == "", "Stream is required")
	add(c.Consumer.Durable == "", "Consumer.Durable is required")
	add(c.Partitions < 1 || c.Partitions > maxPartitions, "Partitions is %d, want 1 to %d",
		c.Partitions, maxPartitions)
	add(conn.Opts.NoEcho, "a replica must receive its own heartbeats: connect without NoEcho")
	return problem("ordered subscriber", "config", problems)
}

// Run handles this replica's partitions until ctx is cancelled. It then waits for running handlers,
// hands the partitions to the other replicas and returns nil. Its errors are those of
// [subscribe.Subscriber.Run].
func (s *OrderedSubscriber) Run(ctx context.Context) error {
	var maintaining sync.WaitGroup
	defer maintaining.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maintaining.Go(func() { _ = s.subscriber.Run(ctx) }) // a standby source cannot fail
	maintaining.Go(func() {
		if s.awaitJoin(ctx) {
			s.joined.Fire()
		}
	})
	return newReplica(s).run(ctx)
}

// Joined returns a channel that is closed once Run can exchange heartbeats and may pull messages.
func (s *OrderedSubscriber) Joined() <-chan struct{} { return s.joined.Done() }

// Stats returns this replica's delivery counts.
func (s *OrderedSubscriber) Stats() subscribe.Stats { return s.subscriber.Stats() }

// HeldBytes returns the approximate size of the messages in memory.
func (s *OrderedSubscriber) HeldBytes() int64 { return s.subscriber.HeldBytes() }

// CheckOrder returns an error if this replica cannot exchange heartbeats.
func (s *OrderedSubscriber) CheckOrder(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	probe := s.subject + ".probe"
	sub, err := s.conn.SubscribeSync(probe)
	if err != nil {
		return s.heartbeatError(err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	if err := s.conn.Publish(probe, nil); err != nil {
		return s.heartbeatError(err)
	}
	if _, err := sub.NextMsgWithContext(ctx); err != nil {
		return s.heartbeatError(cmp.Or(s.conn.LastError(), err))
	}
	return nil
}

func (s *OrderedSubscriber) heartbeatError(err error) error {
	if isAny(err, closed) {
		return fmt.Errorf("outboxnats: heartbeat: %w: %w", subscribe.ErrConsumerGone, err)
	}
	if errors.Is(err, nats.ErrPermissionViolation) {
		return fmt.Errorf("outboxnats: heartbeat: %w; allow the user to publish and subscribe "+
			"to _OUTBOXGEN.>", err)
	}
	return fmt.Errorf("outboxnats: heartbeat on %s: %w", s.subject, err)
}

// readsOneSubject reports whether a consumer gets only one of a stream's subjects.
func readsOneSubject(c jetstream.ConsumerConfig, subjects []string) bool {
	if c.FilterSubject != "" {
		subjects = []string{c.FilterSubject}
	} else if len(c.FilterSubjects) > 0 {
		subjects = c.FilterSubjects
	}
	return len(subjects) == 1 && !strings.ContainsAny(subjects[0], "*>")
}

// standby is a source without messages. Running it maintains the inbox on a replica that owns no
// partition.
type standby struct{ byTopic bool }

func (s standby) OrdersByTopic() bool { return s.byTopic }

func (standby) AckWait() time.Duration { return 0 }

func (standby) Fetch(ctx context.Context, _ int, _ func(*subscribe.Delivery)) error {
	<-ctx.Done()
	return nil
}

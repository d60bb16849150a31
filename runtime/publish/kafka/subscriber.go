package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// subscriber delivers a consumer group's messages to an inbox, with the guarantees described at
// subscribe.Subscriber.
//
// Kafka assigns each partition, and therefore each key, to one member of the group. That member
// retries its own failed messages. An event of an unknown version waits until its partition moves
// to another member, for example when the process running the older release stops.
//
// A blocked key does not block other keys. Up to a thousand blocked messages per partition, or a
// sixteenth of MaxHeldBytes, stay in memory. The rest are read from the topic again when the key is
// unblocked, ahead of new messages. Reading a partition pauses while a thousand of its messages are
// waiting for a retry, or MaxHeldBytes is reached.
//
// Progress is committed every second and when a partition moves. A commit also records the messages
// handled after a blocked one, so few are redelivered. If the committed offset is beyond the end of
// the log, the subscriber logs an error and reads the partition from its start.
//
// A message that is not handled within the topic's retention is lost. Run logs an error, and in a
// service it also raises an alert. If the group's offsets have expired too, the position that a
// service keeps in its store reveals the loss. Without one, the group looks new, and Run warns.
type subscriber struct {
	options []kgo.Opt
	config  subscribe.Config
	parts   *subscribe.Subscriber // runs once for each partition
	member  atomic.Pointer[member]
	client  atomic.Pointer[kgo.Client] // of member
	joined  broker.Signal

	progress sync.Map // from each place to its *broker.Progress
	topics   []string // those of the options, for Lag while Run is not running
}

// newSubscriber returns a subscriber. Each call to Run creates its own client from the options,
// which name the brokers, the group and the topics:
//
//	[]kgo.Opt{
//		kgo.SeedBrokers("kafka:9092"), kgo.ConsumerGroup("stock"), kgo.ConsumeTopics("orders"),
//	}
//
// They may also tune the client, but the subscriber handles commits and rebalances itself. It skips
// records of aborted transactions unless kgo.FetchIsolationLevel is set to read them.
//
// Each consumer needs its own group; two consumers in one group would each get only some events. A
// new group starts at the oldest message regardless of kgo.ConsumeStartOffset, because a later
// start would lose events published before the first commit.
func newSubscriber(
	options []kgo.Opt, handler inbox.Handler, config subscribe.Config,
) (*subscriber, error) {
	parts, err := subscribe.New(standby{}, handler, config)
	if err != nil {
		return nil, fmt.Errorf("outboxkafka: %w", err)
	}
	config.Logger = cmp.Or(config.Logger, slog.Default())
	s := &subscriber{options: options, config: config, parts: parts}
	if err := kgo.ValidateOpts(new(member).clientOptions(options, 0)...); err != nil {
		return nil, fmt.Errorf("outboxkafka: a subscriber needs a kgo.ConsumerGroup and "+
			"valid options: %w", err)
	}
	return s, nil
}

// Joined returns a channel that is closed once Run has joined the group, with or without
// partitions, and may read its topics.
func (s *subscriber) Joined() <-chan struct{} { return s.joined.Done() }

// Stats returns the totals of all calls to Run.
func (s *subscriber) Stats() subscribe.Stats { return s.parts.Stats() }

// HeldBytes returns the approximate size of the messages in memory, including those read ahead.
func (s *subscriber) HeldBytes() int64 {
	held := s.parts.HeldBytes()
	if m := s.member.Load(); m != nil {
		held += int64(m.readAhead())
	}
	return held
}

// leaveTimeout bounds how long a member tries to leave its group. If it fails, the group waits for
// the end of its session.
const leaveTimeout = 5 * time.Second

// Run joins the group and handles messages until ctx ends, continuing through broker outages. It
// then waits for running handlers, commits and leaves the group, which releases its partitions. If
// the inbox reports outbox.ErrUnusable, Run returns an error that wraps it. Run may be called again
// after it returns.
func (s *subscriber) Run(ctx context.Context) error {
	var maintaining sync.WaitGroup
	defer maintaining.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maintaining.Go(func() { _ = s.parts.Run(ctx) }) // a standby source cannot fail
	for {
		err := s.runMember(ctx)
		if !isAny(err, needNewClient) && !errors.Is(err, errImpaired) {
			return err
		}
	}
}

// needNewClient are the reasons for which a member ends and its successor joins at once.
var needNewClient = []error{errTopicDeleted, errSessionLost, errJoinUnanswered}

// runMember is Run for one membership in the group.
func (s *subscriber) runMember(running context.Context) error {
	ctx, stop := context.WithCancelCause(running)
	defer stop(nil)
	m := &member{
		ctx: ctx, stop: stop, parts: s.parts, log: s.config.Logger, decoders: s.config.Decoders,
		maxHeld:    cmp.Or(s.config.MaxHeldBytes, broker.DefaultMaxHeldBytes),
		partitions: map[place]*partition{}, reported: map[place]trouble{},
		commitSoon: make(chan struct{}, 1), maxMetadata: progress.MaxMetadata,
	}
	connected, disconnect := context.WithCancel(context.Background())
	defer disconnect()
	options := slices.Concat([]kgo.Opt{kgo.WithContext(connected)}, s.options)
	client, err := kgo.NewClient(m.clientOptions(options, s.config.DrainTimeout)...)
	if err != nil {
		return fmt.Errorf("outboxkafka: %w", err)
	}
	s.member.Store(m)
	defer s.member.Store(nil)
	// Close ends with a poll, which can block a goroutine of the client for ever.
	defer client.AllowRebalance()
	defer client.Close()
	s.client.Store(client)
	defer s.client.Store(nil)
	if len(client.OptValue(kgo.ConsumeTopics).([]string)) == 0 {
		return errors.New("outboxkafka: no topics; name them with kgo.ConsumeTopics")
	}
	defer m.commitRegularly(client)()
	m.waitForBrokers(client)
	var checking sync.WaitGroup
	checking.Go(func() {
		if m.awaitJoin(client) {
			s.joined.Fire()
		}
	})
	group, _ := client.OptValue(kgo.ConsumerGroup).(string)
	checking.Go(func() { m.leaveIfImpaired(client, group) })
	checking.Go(func() { m.leaveIfJoinIsUnanswered(client) })
	defer checking.Wait()

	m.poll(client)
	end(m.all()) // while the member still sends heartbeats
	m.release(m.all())
	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	if err := client.LeaveGroupContext(leaving); err != nil {
		m.log.Warn("leaving the group failed; its partitions move when the session times out",
			"error", err)
		defer disconnect() // or Close would wait for the answer to a request to join
	}

	if errors.Is(context.Cause(ctx), errImpaired) {
		if stayAway(running, client, group); running.Err() == nil {
			return errImpaired
		}
	}
	cause := context.Cause(ctx)
	rejoins := isAny(cause, needNewClient) && running.Err() == nil
	if rejoins || errors.Is(cause, outbox.ErrUnusable) {
		return cause
	}
	return nil
}

// standby is a source without messages. Running it maintains the inbox of a member that has no
// partition yet, so that the other members do not skip events that only its release handles.
type standby struct{}

func (standby) AckWait() time.Duration { return 0 }

func (standby) OrdersByTopic() bool { return true }

func (standby) Fetch(ctx context.Context, _ int, _ func(*subscribe.Delivery)) error {
	<-ctx.Done()
	return nil
}

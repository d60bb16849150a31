package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// SweeperConfig configures a Sweeper.
type SweeperConfig struct {
	// Group is the consumer group of this outbox's sweepers, which nothing else may use. It is
	// required. A new group starts at the oldest message.
	Group string
	// AllowSmallTopics lets the sweeper start although a topic's max.message.bytes is below the
	// catalogue's largest max_bytes plus 64 KiB. Later events can overtake one that such a topic
	// refuses, unless Kafka Connect runs in exactly-once mode. These topics then fail verify only
	// if they are too small for their own events.
	AllowSmallTopics bool
	// AcceptLoss lets the sweeper remove the events of a compacted topic from the outbox.
	AcceptLoss bool
}

// Sweeper finds the events that Debezium has published. Pass it to outbox.NewRelay, unwrapped, in
// place of a Publisher. The relay then removes an event from the outbox only after reading it from
// Kafka, so losing the replication slot loses no event. Several sweepers share the partitions.
//
// Use NewSweeper to get one. Copies of a Sweeper share its connections.
type Sweeper struct {
	options *[]kgo.Opt // a pointer, because comparing publishers that hold a slice would panic
	topics  *publisher // only describes topics
	config  SweeperConfig
}

var _ outbox.Watcher = Sweeper{}

// NewSweeper returns a sweeper. It does not connect yet. The options are as for NewTransport.
func NewSweeper(options []kgo.Opt, config SweeperConfig) (Sweeper, error) {
	if config.Group == "" {
		return Sweeper{}, errors.New("outboxkafka: a sweeper needs a Group")
	}
	all := slices.Concat(impatient, []kgo.Opt{kgo.FetchMaxBytes(8 << 20)}, options, []kgo.Opt{
		kgo.ConsumerGroup(config.Group), kgo.AutoCommitMarks(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), // subscribers skip aborted records
	})
	if err := kgo.ValidateOpts(all...); err != nil {
		return Sweeper{}, fmt.Errorf("outboxkafka: new sweeper: %w", err)
	}
	topics, err := newPublisher(options, PublisherConfig{AcceptLoss: config.AcceptLoss})
	if err != nil {
		return Sweeper{}, err
	}
	return Sweeper{options: new(noticeNewPartitions(all)), topics: topics, config: config}, nil
}

// Close closes the connections on which the sweeper checks topics. Call it after the relay has
// stopped.
func (s Sweeper) Close() { s.topics.Close() }

// Publish always fails, and costs no attempt. A relay calls it only if a wrapper hides the Sweeper.
func (s Sweeper) Publish(context.Context, *outbox.Message) error {
	return outbox.Unreachable(errors.New(
		"outboxkafka: a sweeper cannot publish; pass it to the relay without a wrapper or router"))
}

// CheckTopic returns an error if a topic does not exist or can lose events, or if no broker answers
// before ctx ends. It checks settings only if the brokers let the user read them (DescribeConfigs).
func (s Sweeper) CheckTopic(ctx context.Context, topic string) error {
	return s.topics.CheckTopic(ctx, topic)
}

// MaxPayload implements outbox.SizeLimiter. It uses only the topic's limit, since the connector has
// its own client, and returns 0 if the brokers do not disclose it.
func (s Sweeper) MaxPayload(ctx context.Context, topic string) (int, error) {
	found, err := describe(ctx, s.topics.client.Client, topic)
	if err != nil {
		return 0, fmt.Errorf("outboxkafka: topic %s: %w", topic, err)
	}
	if limit, known := messageLimit(found.settings); known {
		return max(1, limit-recordOverhead), nil
	}
	return 0, nil
}

const (
	sweepSize  = 4096                   // records per settle
	sweepPause = 100 * time.Millisecond // lets records accumulate; no consumer waits for a sweep
	sweepIdle  = 5 * time.Second        // between checks of the brokers and the list of topics
)

// WatchBroker implements outbox.Watcher, and is for the relay to call. It joins the sweepers' group
// and reports each event that it reads, until ctx ends or reading fails.
func (s Sweeper) WatchBroker(ctx context.Context, p eventstore.WatchParams) error {
	clientCtx, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	defer disconnect()
	var joins joinWatch
	client, err := kgo.NewClient(
		append(slices.Clip(*s.options), kgo.WithContext(clientCtx), kgo.WithHooks(&joins))...)
	if err != nil {
		return fmt.Errorf("outboxkafka: %w", err)
	}
	defer func() {
		defer time.AfterFunc(leaveTimeout, disconnect).Stop()
		client.Close() // commits and leaves the group
	}()

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watching.Go(func() {
		if joins.awaitSilence(ctx, client) {
			stop(errJoinUnanswered)
		}
	})

	reading := map[string]bool{}
	for ctx.Err() == nil {
		for _, topic := range p.Topics() {
			if !reading[topic] {
				reading[topic] = true
				client.AddConsumeTopics(topic)
			}
		}
		if err := s.sweep(ctx, client, p); err != nil {
			return fmt.Errorf("outboxkafka: sweep: %w", err)
		}
	}
	if cause := context.Cause(ctx); errors.Is(cause, errJoinUnanswered) {
		return fmt.Errorf("outboxkafka: sweep: %w", cause)
	}
	return nil
}

// sweep settles the next records. After an error, such as a recreated topic, it needs a new client.
func (s Sweeper) sweep(ctx context.Context, client *kgo.Client, p eventstore.WatchParams) error {
	polling, cancel := context.WithTimeout(ctx, sweepIdle)
	defer cancel()
	fetches := client.PollRecords(polling, sweepSize)
	records := fetches.Records()
	if len(records) == 0 && polling.Err() != nil {
		pinging, cancel := context.WithTimeout(ctx, sweepIdle)
		defer cancel()
		p.Report(client.Ping(pinging))
		return nil
	}
	var seen []eventstore.Sighting
	for _, r := range records {
		if found, ok := sightingOf(r); ok {
			found.Topic, found.Key = r.Topic, string(r.Key)
			found.Headers = string(header(r, headerHeaders))
			found.Unprotected = s.config.AllowSmallTopics && !r.Attrs.IsTransactional()
			seen = append(seen, found)
		}
	}
	if err := p.Settle(seen); err != nil {
		return err
	}
	client.MarkCommitRecords(records...)
	if errors.Is(fetches.Err(), kerr.UnknownTopicID) {
		return fetches.Err()
	}
	p.Report(fetches.Err())
	if caughtUp(fetches) {
		time.Sleep(sweepPause)
	}
	return nil
}

// caughtUp reports whether the fetches reach the end of their partitions.
func caughtUp(fetches kgo.Fetches) bool {
	all := true
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		// A transaction's commit marker can follow the last record.
		if n := len(p.Records); n > 0 && p.Records[n-1].Offset+2 < p.HighWatermark {
			all = false
		}
	})
	return all
}

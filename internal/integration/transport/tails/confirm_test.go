//go:build unix && servers

package tails_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

type trackedPublisher interface {
	outbox.BatchPublisher
	outbox.PositionReader
}

// attempt is a relay's attempt to publish a key's second event. The relay has confirmed the first
// event's position, and waits while the test calls the real publisher in its place. The test can
// therefore make the broker fail at a moment at which only the publisher can notice that.
type attempt struct {
	publisher trackedPublisher
	ctx       context.Context
	second    *outbox.Message

	calls     atomic.Int64
	began     chan struct{}
	readError atomic.Pointer[error] // if set, it replaces the result of every position
	outages   atomic.Uint64         // are added to the publisher's connections
}

func beginAttempt(t *testing.T, publisher outbox.Publisher) *attempt {
	a := &attempt{publisher: publisher.(trackedPublisher), began: make(chan struct{})}
	store := memstore.New(1)
	tx := store.Begin()
	_, err := tx.Enqueue(t.Context(), []outbox.Event{
		outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "a", N: 2},
	})
	check(t, errors.Join(err, tx.Commit()))

	relay, err := outbox.NewRelay(store, relaySide{a, t.Context()}, outbox.Config{
		Lease: 4 * eventually.Patience, PublishTimeout: eventually.Patience,
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	check(t, err)
	servicetest.Go(t, relay.Run)

	select {
	case <-a.began:
	case <-time.After(eventually.Patience):
		t.Fatal("the relay has not reached the second event")
	}
	check(t, outbox.ConfirmPositions(a.ctx, nil))
	return a
}

func (a *attempt) failReads(err error) { a.readError.Store(&err) }

func (a *attempt) publish() error { return a.publisher.Publish(a.ctx, a.second) }

// relaySide is the publisher that an attempt's relay has.
type relaySide struct {
	*attempt
	test context.Context
}

func (r relaySide) Publish(ctx context.Context, m *outbox.Message) error {
	onTopic := *m
	onTopic.Topic = things
	switch r.calls.Add(1) {
	case 1:
		return r.publisher.Publish(ctx, &onTopic)
	case 2:
		r.ctx, r.second = ctx, &onTopic
		close(r.began)
	}
	<-r.test.Done()
	return outbox.ErrUnreachable
}

func (r relaySide) Connections(string) uint64 {
	return r.publisher.Connections(things) + r.outages.Load()
}

func (r relaySide) ReadBack(ctx context.Context, _ string, at []outbox.BrokerPosition) []error {
	errs := r.publisher.ReadBack(ctx, things, at)
	if err := r.readError.Load(); err != nil {
		return slices.Repeat([]error{*err}, len(at))
	}
	return errs
}

// wantHeld expects that the second event has failed as in an outage, and has not been stored.
func wantHeld(t *testing.T, err error, stored int64) {
	t.Helper()
	if !errors.Is(err, outbox.ErrUnreachable) || stored != 1 {
		t.Errorf("got the error %v and %d stored messages, want an outage and 1", err, stored)
	}
}

func publisherOf(t *testing.T, over transport.Transport) outbox.Publisher {
	t.Cleanup(func() { check(t, over.Close()) })
	topology := transport.Topology{Service: "shop", Topics: []string{things}}
	publisher, err := over.Publisher(t.Context(), topology)
	check(t, err)
	return publisher
}

func TestServersRedisPublishesNothingOnANewConnectionAfterALoss(t *testing.T) {
	t.Parallel()
	s := redisenv.New(t, redisenv.Default())
	admin := adminOf(t, s)
	// With AcceptLoss no request about replicas opens the new connection ahead of the publish.
	config := outboxredis.TransportConfig{AcceptLoss: true}
	a := beginAttempt(t, publisherOf(t, outboxredis.NewTransport(s.URL(), config)))

	a.failReads(outbox.ErrPositionLost)
	check(t, admin.ClientKillByFilter(t.Context(), "type", "normal").Err())
	err := a.publish()
	wantHeld(t, err, admin.XLen(t.Context(), things).Val())
}

func TestNATSDoesNotRetryAnUnheardPublishAfterALoss(t *testing.T) {
	t.Parallel()
	for name, publish := range map[string]func(*attempt) error{
		"alone": (*attempt).publish,
		"in a batch": func(a *attempt) error {
			return a.publisher.PublishBatch(a.ctx, []*outbox.Message{a.second})[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			js := connectNATS(t, natsenv.New(t).URL())
			stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: things})
			check(t, err)
			listenTo := func(subject string) {
				reconfigure(t, js,
					func(c *jetstream.StreamConfig) { c.Subjects = []string{subject} })()
			}
			publisher, err := outboxnats.NewPublisher(js,
				outboxnats.PublisherConfig{MaxAttempts: 10_000, RetryDelay: 10 * time.Millisecond})
			check(t, err)
			a := beginAttempt(t, publisher)

			listenTo("elsewhere") // as while the stream has no leader
			a.failReads(outbox.ErrPositionLost)
			before, result := publisher.Connections(things), make(chan error, 1)
			go func() { result <- publish(a) }()
			eventually.True(t, "the first try has ended", func() bool {
				return publisher.Connections(things) > before || len(result) > 0
			})

			listenTo(things)
			failure := <-result
			info, err := stream.Info(t.Context())
			check(t, err)
			wantHeld(t, failure, int64(info.State.Msgs))
		})
	}
}

func beginOnKafka(t *testing.T, partitions int32) (*attempt, *kfake.Cluster) {
	s := kafkaenv.New(t, kfake.NumBrokers(1), kfake.SeedTopics(partitions, things))
	over := outboxkafka.NewTransport([]kgo.Opt{kgo.SeedBrokers(s.Addresses()...)},
		outboxkafka.TransportConfig{})
	return beginAttempt(t, publisherOf(t, over)), s.Cluster()
}

func TestKafkaDoesNotRepeatARequestOnANewConnectionAfterALoss(t *testing.T) {
	t.Parallel()
	a, cluster := beginOnKafka(t, 1)
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		a.failReads(outbox.ErrPositionLost)
		return nil, errors.New("the broker closes the connection"), true
	})

	err := a.publish()
	wantHeld(t, err, cluster.PartitionInfo(things, 0).HighWatermark)
}

func TestKafkaHoldsOnlyTheKeysOfAPartitionThatCannotBeReadBack(t *testing.T) {
	t.Parallel()
	const ofKeyA, ofKeyD = 0, 1 // of two partitions
	a, cluster := beginOnKafka(t, 2)
	other := *a.second
	other.ID, other.Key = uuid.New(), "d"

	a.failReads(outbox.Unreachable(errors.New("no leader"))) // only key a has a position
	a.outages.Add(1)
	errs := a.publisher.PublishBatch(a.ctx, []*outbox.Message{a.second, &other})

	wantHeld(t, errs[0], cluster.PartitionInfo(things, ofKeyA).HighWatermark)
	stored := cluster.PartitionInfo(things, ofKeyD).HighWatermark
	if errs[1] != nil || stored != 1 {
		t.Errorf("the other partition: got the error %v and %d stored messages, want none and 1",
			errs[1], stored)
	}
}

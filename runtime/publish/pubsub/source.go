package outboxpubsub

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"github.com/googleapis/gax-go/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// source pulls the messages of one subscription during one call of Run.
type source struct {
	*subscriber
	subscription
	join    func() // records the first successful pull
	answers chan answer

	awaitTimeout time.Duration // for the next pull; see subscriber.AwaitsAnswer
	opened       time.Time     // when Run was called
	began        time.Time     // of the first successful pull
	isAnswering  bool          // whether the last pull succeeded
	messageBytes int           // the mean size of the messages that were pulled last

	redeliveryDelay time.Duration // see readRedeliveryDelay
	releases        releaseCounts

	acknowledged atomic.Int64 // since counted
	counted      time.Time
	rate         int // acknowledgements a second, before counted
}

// AckWait implements subscribe.Source. A pulled message starts with its subscription's deadline,
// which may be the shortest that Pub/Sub allows.
func (s *source) AckWait() time.Duration { return min(s.config.AckDeadline, minAckDeadline) }

// Fetch implements subscribe.Source.
func (s *source) Fetch(ctx context.Context, n int, deliver func(*subscribe.Delivery)) error {
	if s.began.IsZero() {
		s.redeliveryDelay = s.readRedeliveryDelay(ctx)
	}
	wasAnswering := s.isAnswering
	sent := time.Now()
	s.awaited.Store(s.name, sent.Add(s.awaitTimeout))
	messages, err := s.pull(ctx, s.batchSize(n))
	s.awaited.Delete(s.name)
	if wasAnswering && (err == nil || hasCode(err, codes.DeadlineExceeded)) {
		s.awaitTimeout = 0
		if len(messages) > 0 { // more may follow, and as slowly
			s.awaitTimeout = min(3*time.Since(sent), maxAwaitTimeout)
		}
	}
	s.isAnswering = err == nil
	switch {
	case wasAnswering && hasCode(err, codes.DeadlineExceeded):
		return subscribe.ErrNoAnswer // the next pull tells an idle subscription from an outage
	case isMissing(err) && !s.mayAppear(ctx):
		err = fmt.Errorf("%w (%w)", err, subscribe.ErrConsumerGone)
	}
	if err != nil {
		err = broker.MarkCredentials(err, hasCode(err, codes.Unauthenticated))
		err = fmt.Errorf("outboxpubsub: %s: %w", s.name, err)
		s.failures.Store(s.name, err)
		return err
	}
	s.failures.Delete(s.name)
	if s.began.IsZero() {
		s.began = time.Now()
		s.join()
	}
	size := 0
	for i, m := range messages {
		size += len(m.GetMessage().GetData())
		s.messageBytes = 1 + size/(i+1)
		deliver(s.deliveryOf(m))
	}
	return nil
}

// mayAppear reports whether a subscription that a pull has not found may only be too new.
func (s *source) mayAppear(ctx context.Context) bool {
	if time.Since(s.opened) >= propagationTime {
		return false
	}
	_, err := s.getSubscription(ctx, s.name)
	return err == nil || s.began.IsZero() && (s.isNew(s.name) || !isMissing(err))
}

const (
	// minBatch lets the versions of an event arrive together, since Pub/Sub delivers no more of a
	// key while a batch of it is outstanding.
	minBatch = 10
	maxBatch = 1000 // Pub/Sub's limit
)

// batchSize returns how many messages to request when the handlers have room for n. A pull takes
// long, so a fast consumer requests a second's work. A slow one leaves the rest to other replicas.
func (s *source) batchSize(n int) int {
	if elapsed := time.Since(s.counted); elapsed >= time.Second {
		s.rate = int(float64(s.acknowledged.Swap(0)) / elapsed.Seconds())
		s.counted = time.Now()
	}
	if s.messageBytes == 0 {
		return minBatch
	}
	n = max(n, s.rate, int(s.acknowledged.Load()))
	return max(minBatch, min(n, maxBatch, s.config.MaxMessages/2, s.pullBytes/s.messageBytes))
}

// pullTimeout limits a pull that waits for messages.
const pullTimeout = time.Minute

// anySize lifts gRPC's limit of 4 MiB, which is below Pub/Sub's.
var anySize = gax.WithGRPCOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32))

func (s *source) pull(ctx context.Context, n int) ([]*pubsubpb.ReceivedMessage, error) {
	request := &pubsubpb.PullRequest{Subscription: s.name, MaxMessages: int32(n)}
	timeout := pullTimeout
	if !s.isAnswering {
		//lint:ignore SA1019 Only a prompt answer shows that an idle subscription can be read.
		request.ReturnImmediately = true
		timeout = requestTimeout
	}
	lingering, stop := waits.Linger(ctx, s.config.StopWait)
	defer stop()
	pulling, cancel := context.WithTimeout(lingering, timeout)
	defer cancel()
	response, err := s.client().SubscriptionAdminClient.Pull(pulling, request, noRetry, anySize)
	return response.GetReceivedMessages(), redact("Pull", err)
}

func (s *source) deliveryOf(m *pubsubpb.ReceivedMessage) *subscribe.Delivery {
	id := m.GetMessage().GetMessageId()
	d := &subscribe.Delivery{
		Topic: s.topic, Attempt: max(int(m.DeliveryAttempt), 1+s.releases.of(id)),
		Published: m.GetMessage().GetPublishTime().AsTime(), // a seek repeats old messages
		Receipt:   &receipt{source: s, ackID: m.AckId, messageID: id},
	}
	d.Redelivered = m.DeliveryAttempt == 0 && s.mayHaveCrashed(d.Published)
	d.Message, d.Err = decode(s.topic, m.GetMessage())
	return d
}

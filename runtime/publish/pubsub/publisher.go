package outboxpubsub

import (
	"context"
	"fmt"
	"sync"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// publisher sends events to Pub/Sub. A publish succeeds once Pub/Sub has stored the message.
type publisher struct {
	*project
	topics        sync.Map // topic to *topicState
	encoder       codecs.Encoder
	subscriptions []subscription // of the service's consumers
}

var (
	_ outbox.BatchPublisher = (*publisher)(nil)
	_ outbox.SizeLimiter    = (*publisher)(nil)
)

// MaxPayload implements outbox.SizeLimiter.
func (p *publisher) MaxPayload(context.Context, string) (int, error) {
	return maxMessageSize - outbox.MaxEnvelopeBytes, nil
}

// Publish implements outbox.Publisher.
func (p *publisher) Publish(ctx context.Context, m *outbox.Message) error {
	return p.PublishBatch(ctx, []*outbox.Message{m})[0]
}

// PublishBatch implements outbox.BatchPublisher.
func (p *publisher) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	return p.encoder.PublishBatch(ctx, batch, p.publishEncoded)
}

func (p *publisher) publishEncoded(ctx context.Context, batch []*outbox.Message) []error {
	errs := make([]error, len(batch))
	requests := pack(batch, errs)
	var running sync.WaitGroup
	for i, r := range requests {
		if i < len(requests)-1 {
			running.Go(func() { p.send(ctx, r, errs) })
		} else {
			p.send(ctx, r, errs)
		}
	}
	running.Wait()
	for i, err := range errs {
		if err != nil {
			errs[i] = fmt.Errorf("outboxpubsub: publish to %s: %w", batch[i].Topic, err)
		}
	}
	return errs
}

// request holds messages that have the same topic and ordering key.
type request struct {
	topic    string
	messages []*pubsubpb.PubsubMessage
	indexes  []int // of the messages in their batch
	bytes    int
}

// These limit a request that several messages share.
const maxSharedMessages, maxSharedBytes = 1000, 1 << 20

// pack divides a batch into requests, and sets the errors of the messages that cannot be sent.
func pack(batch []*outbox.Message, errs []error) (requests []*request) {
	var shared *request
	for i, m := range batch {
		message, err := encode(m)
		if err != nil {
			errs[i] = outbox.Permanent(err)
			continue
		}
		r, size := shared, proto.Size(message)
		if m.Key != "" || r == nil || r.topic != m.Topic || r.bytes+size > maxSharedBytes ||
			len(r.messages) == maxSharedMessages {
			r = &request{topic: m.Topic}
			requests = append(requests, r)
		}
		r.messages, r.indexes = append(r.messages, message), append(r.indexes, i)
		r.bytes += size
		if m.Key == "" {
			shared = r
		}
	}
	return requests
}

// send publishes a request, and sets the errors of its messages.
func (p *publisher) send(ctx context.Context, r *request, errs []error) {
	err := p.checkSubscribed(ctx, r.topic)
	if err == nil {
		_, err = p.client().TopicAdminClient.Publish(ctx,
			&pubsubpb.PublishRequest{Topic: p.topicName(r.topic), Messages: r.messages}, noRetry)
		err = redact("Publish", err)
	}
	switch isRefused := hasCode(err, codes.InvalidArgument); {
	case err == nil:
		return
	case isRefused && len(r.messages) > 1:
		var running sync.WaitGroup
		for i := range r.messages {
			one := &request{
				topic: r.topic, messages: r.messages[i : i+1], indexes: r.indexes[i : i+1],
			}
			running.Go(func() { p.send(ctx, one, errs) })
		}
		running.Wait()
		return
	case isRefused: // a topic with the wrong schema refuses every event in this way
		err = outbox.Doubtful(err)
	case ctx.Err() != nil:
		err = ctx.Err()
	default:
		err = broker.MarkCredentials(outbox.Unreachable(err), hasCode(err, codes.Unauthenticated))
	}
	for _, i := range r.indexes {
		errs[i] = err
	}
}

// topicState is the result of the last search for a topic's subscriptions.
type topicState struct {
	lock    chan struct{} // a mutex whose wait a context can end
	err     error
	checked time.Time
}

// refreshInterval is how long the publisher relies on a topic's having a subscription.
const refreshInterval = 30 * time.Second

// refreshTimeout limits the search on a working topic, so that its publishes do not time out.
const refreshTimeout = time.Second

// checkSubscribed returns an error unless the topic has a subscription, or the publisher may not
// find out. Concurrent calls share one search, so that an outage does not multiply the requests.
func (p *publisher) checkSubscribed(ctx context.Context, topic string) error {
	entry, found := p.topics.Load(topic)
	if !found {
		entry, _ = p.topics.LoadOrStore(topic,
			&topicState{lock: make(chan struct{}, 1), err: errNoSubscription})
	}
	state, asked := entry.(*topicState), time.Now()
	select {
	case state.lock <- struct{}{}:
		defer func() { <-state.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if age := asked.Sub(state.checked); age < 0 || state.err == nil && age < refreshInterval {
		return state.err
	}
	timeout := requestTimeout
	if state.err == nil {
		timeout = refreshTimeout
	}
	err := p.findSubscription(ctx, topic, timeout)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// Searches have a quota of their own, whose exhaustion should not stop a working topic.
	if isDenied(err) || state.err == nil && isTemporary(err) {
		err = nil
	}
	state.err, state.checked = err, time.Now()
	return err
}

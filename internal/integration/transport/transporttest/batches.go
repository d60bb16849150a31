package transporttest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
)

// TestPublisher runs the publishers' conformance suite twice. In the second run, each message is
// published in a batch whose other messages have different results. The harness must have a
// MaxBytes, and its publisher must be an outbox.BatchPublisher without a codec.
func TestPublisher(t *testing.T, open func(*testing.T) conformance.PublisherHarness) {
	conformance.TestPublisher(t, open)

	t.Run("in mixed batches", func(t *testing.T) {
		t.Parallel()
		conformance.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
			h := open(t)
			b := &mixedBatches{
				t: t, harness: h, oversized: bytes.Repeat([]byte("x"), h.MaxBytes+1),
				awaited: map[outbox.ID]bool{}, arrived: map[string]bool{},
			}
			h.Publisher, h.Receive = b, b.receive
			return h
		})
	})
}

// These are the types of the neighbours, which share a batch with a message of the suite.
const (
	healthy   = "neighbour.healthy"
	oversized = "neighbour.oversized"
	malformed = "neighbour.malformed" // the transport cannot encode it
	withheld  = "neighbour.withheld"  // it needs a codec, so the transport never sees it
)

var neighbours = []string{healthy, oversized, malformed, withheld}

// mixedBatches is a publisher that adds neighbours to each message, and checks their results.
type mixedBatches struct {
	t         *testing.T
	harness   conformance.PublisherHarness
	oversized []byte
	batches   atomic.Int64

	mu      sync.Mutex
	awaited map[outbox.ID]bool // healthy neighbours that were acknowledged and have not arrived
	arrived map[string]bool    // by cloudevents.MessageID
	pending []outbox.Message   // of the suite, which has not asked for them yet
}

// Publish implements outbox.Publisher. Successive batches go through all orders of their messages.
func (b *mixedBatches) Publish(ctx context.Context, m *outbox.Message) error {
	number := int(b.batches.Add(1))
	batch := []*outbox.Message{m}
	order := number * 49 // coprime to the 120 orders, and moves several messages at each step
	for _, kind := range neighbours {
		places := len(batch) + 1
		batch = slices.Insert(batch, order%places, b.neighbour(kind, m.Topic, number%7 < 3))
		order /= places
	}

	errs := b.harness.Publisher.(outbox.BatchPublisher).PublishBatch(ctx, batch)
	if len(errs) != len(batch) {
		b.t.Errorf("got %d results for %d messages", len(errs), len(batch))
		return errors.New("the batch has no result")
	}
	for i, other := range batch {
		if other != m {
			b.checkResult(ctx, other, errs[i])
		}
	}
	return errs[slices.Index(batch, m)]
}

// neighbour returns a message of a kind. Some transports send those without a key in one request.
func (b *mixedBatches) neighbour(kind, topic string, isKeyless bool) *outbox.Message {
	m := &outbox.Message{
		ID: uuid.New(), Type: kind, Version: 1, Source: "outboxgen/neighbours", Topic: topic,
		Payload: []byte("{}"), ContentType: eventstore.ContentType, CreatedAt: time.Now(),
	}
	if !isKeyless {
		m.Key = m.ID.String()
	}

	switch kind {
	case oversized:
		m.Payload = b.oversized
	case malformed: // SQS refuses the payload, and the other transports refuse the header
		m.Payload = []byte("\"\xff\"")
		m.Headers = map[string]string{"ce-id": "reserved", "ce_id": "reserved"}
	case withheld:
		m.Schema.Framing = "plain"
	}
	return m
}

// checkResult checks that a neighbour has its own result, or that of an outage.
func (b *mixedBatches) checkResult(ctx context.Context, m *outbox.Message, err error) {
	isPermanent := errors.Is(err, outbox.ErrPermanent)
	isOutage := errors.Is(err, outbox.ErrUnreachable) || err != nil && errors.Is(err, ctx.Err())

	var isRight bool
	switch m.Type {
	case healthy:
		isRight = err == nil || isOutage
	case oversized, malformed:
		isRight = isPermanent || isOutage
	case withheld:
		isRight = errors.Is(err, outbox.ErrHeld)
	}
	if !isRight {
		b.t.Errorf("%s has the result %v", m.Type, err)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if m.Type == healthy && err == nil && !b.arrived[cloudevents.MessageID(m)] {
		b.awaited[m.ID] = true
	}
}

// receive returns the suite's next n messages, once all acknowledged neighbours have arrived too.
func (b *mixedBatches) receive(ctx context.Context, n int) ([]outbox.Message, error) {
	for b.lacksMessages(n) {
		received, err := b.harness.Receive(ctx, 1)
		if err != nil {
			return nil, err
		}
		b.noteArrival(received[0])
	}

	next := b.pending[:n:n]
	b.pending = b.pending[n:]
	return next, nil
}

func (b *mixedBatches) lacksMessages(n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.pending) < n || len(b.awaited) > 0
}

// noteArrival drops duplicates, as an inbox would. RabbitMQ refuses a message by closing the
// channel, so the publisher has to repeat the other messages that were not confirmed by then.
func (b *mixedBatches) noteArrival(m outbox.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := cloudevents.MessageID(&m)
	if b.arrived[id] {
		return
	}
	b.arrived[id] = true

	switch {
	case m.Type == healthy:
		delete(b.awaited, m.ID)
	case slices.Contains(neighbours, m.Type):
		b.t.Errorf("%s has arrived, although it cannot be published", m.Type)
	default:
		b.pending = append(b.pending, m)
	}
}

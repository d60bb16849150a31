//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func TestPublisher(t *testing.T) {
	t.Parallel()
	conformOn(t, onKfake)
}

const maxBytes = 10_000 // of a batch of records, as conformOn's publisher makes them

func conformOn(t *testing.T, open func(*testing.T) venue) {
	transporttest.TestPublisher(t, func(t *testing.T) conformance.PublisherHarness {
		v := open(t)
		w := v.w
		received := make(chan outbox.Message)
		w.startIn(t, v.consumer(), subscribe.Config{DrainTimeout: 1}, handlerFunc(
			func(ctx context.Context, m *outbox.Message) error {
				select {
				case received <- *m:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}), kgo.WithHooks(v))
		return conformance.PublisherHarness{
			Publisher: redirected{w.publisher(t, kgo.ProducerBatchMaxBytes(maxBytes)), v.topic},
			Receive: func(ctx context.Context, n int) (messages []outbox.Message, err error) {
				for range n {
					select {
					case m := <-received:
						messages = append(messages, m)
					case <-ctx.Done():
						return messages, ctx.Err()
					}
				}
				return messages, nil
			},
			Stop:     v.stop,
			Restart:  v.restart,
			MaxBytes: maxBytes,
		}
	})
}

func TestAttributesAreHeadersOfABinaryCloudEvent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := event(`a b"%ü`, `{}`)
	m.CreatedAt = time.Date(2026, 11, 30, 12, 0, 0, 0, time.FixedZone("", 3600))
	m.CausationID, m.Headers = uuid.New(), map[string]string{"tenant": "größe"}
	w.publish(t, m)
	record := w.stored(t, topic)[0]
	got := map[string]string{}
	for _, h := range record.Headers {
		got[h.Key] = string(h.Value)
	}
	want := map[string]string{
		"ce_specversion": "1.0", "ce_id": m.ID.String(), "ce_type": "order.placed@1",
		"ce_source": "shop/orders", "content-type": "application/json",
		"ce_partitionkey": `a b"%ü`, "ce_time": "2026-11-30T11:00:00Z",
		"ce_causationid": m.CausationID.String(), "tenant": "größe",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if string(record.Key) != m.Key || string(record.Value) != "{}" {
		t.Errorf("got %s with key %s", record.Value, record.Key)
	}
}

// TestAnEventWithoutKeyOrPayload is neither of one partition nor a tombstone.
func TestAnEventWithoutKeyOrPayload(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.publish(t, event("", ""))
	if r := w.stored(t, topic)[0]; r.Key != nil || r.Value == nil {
		t.Errorf("got key %q and value %q, want no key and an empty value", r.Key, r.Value)
	}
}

// TestOptionsCannotBreakPromises: others, such as those for TLS and SASL, are accepted.
func TestOptionsCannotBreakPromises(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]kgo.Opt{
		"RequiredAcks":           kgo.RequiredAcks(kgo.LeaderAck()),
		"DisableIdempotentWrite": kgo.DisableIdempotentWrite(),
		"RecordPartitioner":      kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		"ManualFlushing":         kgo.ManualFlushing(),
		"ConsumerGroup":          kgo.ConsumerGroup(group),
	} {
		options := []kgo.Opt{kgo.DialTLS(), option}
		if name == "RequiredAcks" { // which the client itself refuses if it is idempotent
			options = append(options, kgo.DisableIdempotentWrite())
		}
		_, err := transporttest.OpenPublisher(
			outboxkafka.NewTransport(options, outboxkafka.TransportConfig{}))
		if err == nil || !strings.Contains(err.Error(), "leave it out") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	for _, timeout := range []time.Duration{-1, time.Millisecond, time.Hour} {
		var config outboxkafka.TransportConfig
		config.Publisher.DeliveryTimeout = timeout
		_, err := transporttest.OpenPublisher(outboxkafka.NewTransport(nil, config))
		if err == nil || !strings.Contains(err.Error(), fmt.Sprint("Timeout is ", timeout)) {
			t.Errorf("a DeliveryTimeout of %v: got %v", timeout, err)
		}
	}
}

// batchOf returns messages of different keys.
func batchOf(n int) []*outbox.Message {
	batch := make([]*outbox.Message, n)
	for i := range batch {
		batch[i] = event(fmt.Sprint("key ", i), `{}`)
	}
	return batch
}

// TestARefusedMessageTakesNoNeighbourWithIt: Kafka refuses batches of records as a whole. One
// message is too large for the topic, and a broker finds another one invalid wherever it is.
func TestARefusedMessageTakesNoNeighbourWithIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const small = "small"
	check(t, w.Cluster().CreateTopic(small, 1, map[string]string{"max.message.bytes": "20000"}))
	batch := batchOf(100)
	for _, m := range batch {
		m.Topic = small
	}
	batch[7].Payload = []byte(incompressible(30_000))
	batch[9].Headers = map[string]string{"ce_id": "1"}
	for i, err := range w.publisher(t).PublishBatch(t.Context(), batch) {
		bad := i == 7 || i == 9
		if bad && !errors.Is(err, outbox.ErrPermanent) || !bad && err != nil {
			t.Errorf("message %d: got %v", i, err)
		}
	}
	if got := count(w.Cluster(), small); got != 98 {
		t.Errorf("%d messages are stored, want 98", got)
	}
}

// TestWhatIsSentApartIsCompressedAlike: with the client's default, it would be too large.
func TestWhatIsSentApartIsCompressedAlike(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const small = "small"
	check(t, w.Cluster().CreateTopic(small, 1, map[string]string{"max.message.bytes": "20000"}))
	batch := batchOf(2)
	for i, m := range batch {
		m.Topic, m.Payload = small, []byte(incompressible(30_000*(i+1)))
	}
	p := w.publisher(t, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	errs := p.PublishBatch(t.Context(), batch)
	if errs[0] != nil || !errors.Is(errs[1], outbox.ErrPermanent) {
		t.Errorf("got %v, want only the second message refused", errs)
	}
}

// incompressible returns digits, which the default compression leaves as they are, and gzip halves.
// Of text with more characters, gzip leaves some as it is, too.
func incompressible(n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = byte('0' + rand.IntN(10))
	}
	return string(text)
}

// TestWhatBrokersAnswer has the first answers to a publish be errors, or all of them.
func TestWhatBrokersAnswer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		answer *kerr.Error
		count  int
		want   error // nil if the message is stored in the end
	}{
		{kerr.RequestTimedOut, 1, nil}, // though it is applied
		{kerr.NotLeaderForPartition, 3, nil},
		{kerr.NotEnoughReplicas, 3, nil},
		{kerr.InvalidProducerEpoch, 1, nil}, // fenced
		{kerr.OutOfOrderSequenceNumber, 1, nil},
		{kerr.MessageTooLarge, 1, nil}, // a neighbour's fault
		{kerr.MessageTooLarge, -1, outbox.ErrPermanent},
		{kerr.InvalidRecord, -1, outbox.ErrPermanent},
		{kerr.TopicAuthorizationFailed, -1, outbox.ErrUnreachable},
		{kerr.InvalidTimestamp, -1, outbox.ErrUnreachable},
		{kerr.PolicyViolation, -1, kerr.PolicyViolation},
	} {
		t.Run(fmt.Sprint(c.answer.Message, " ", c.count), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.Cluster().Fault(kfake.Fault{
				Keys: []kmsg.Key{kmsg.Produce}, Topic: topic, Err: c.answer, Count: c.count,
			})
			err := w.publisher(t).Publish(t.Context(), event("k", "{}"))
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			if got := count(w.Cluster(), topic); err == nil && got != 1 {
				t.Errorf("stored %d times", got)
			}
			for _, other := range []error{outbox.ErrPermanent, outbox.ErrUnreachable} {
				if c.want != other && errors.Is(err, other) {
					t.Errorf("got %v", err)
				}
			}
		})
	}
}

func TestAMissingTopicIsUnreachable(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := event("k", "{}")
	m.Topic = "returns"
	p := w.publisher(t)
	if err := p.Publish(t.Context(), m); !errors.Is(err, outbox.ErrUnreachable) ||
		!strings.Contains(err.Error(), `"returns": the topic does not exist, create it`) {
		t.Errorf("got %v, want ErrUnreachable and how to mend it", err)
	}
	check(t, p.Publish(t.Context(), event("k", "{}")))
	check(t, w.Cluster().CreateTopic("returns", 1, nil))
	eventually.Succeeds(t, func() error { return p.Publish(t.Context(), m) })
}

func TestAClosedPublisherSaysSo(t *testing.T) {
	t.Parallel()
	p := newWorld(t).publisher(t)
	p.Close()
	err := p.Publish(t.Context(), event("k", "{}"))
	if !errors.Is(err, outbox.ErrPublisherClosed) || !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v, want ErrPublisherClosed and ErrUnreachable", err)
	}
}

// TestAPublisherGoesOnOnceItMayBeIdempotent, though its client asks only once.
func TestAPublisherGoesOnOnceItMayBeIdempotent(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	fault := w.Cluster().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, TopLevel: true,
		Err: kerr.ClusterAuthorizationFailed, Count: -1})
	p := w.publisher(t)
	err := p.Publish(t.Context(), event("k", "{}"))
	if !errors.Is(err, outbox.ErrUnreachable) || !strings.Contains(err.Error(), "IdempotentWrite") {
		t.Errorf("got %v, want ErrUnreachable and how to mend it", err)
	}
	fault.Remove()
	check(t, p.Publish(t.Context(), event("k", "{}")))
}

// TestAPublisherGoesOnOnceATopicIsCreatedAgain, though its client does not.
func TestAPublisherGoesOnOnceATopicIsCreatedAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.publisher(t)
	check(t, p.Publish(t.Context(), event("k", "{}")))
	check(t, w.Cluster().DeleteTopic(topic))
	check(t, w.Cluster().CreateTopic(topic, 1, nil))
	for range 2 {
		check(t, p.Publish(t.Context(), event("k", "{}")))
	}
	if got := count(w.Cluster(), topic); got != 2 {
		t.Errorf("the new topic has %d messages, want 2", got)
	}
}

// TestLeadersMoveWhileABatchIsPublished, and each message is stored once.
func TestLeadersMoveWhileABatchIsPublished(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.publisher(t)
	for range 20 {
		for partition := range int32(4) {
			next := (w.Cluster().LeaderFor(topic, partition) + 1) % 3
			check(t, w.Cluster().MoveTopicPartition(topic, partition, next))
		}
		check(t, errors.Join(p.PublishBatch(t.Context(), batchOf(20))...))
	}
	if got := count(w.Cluster(), topic); got != 400 {
		t.Errorf("%d messages are stored, want 400", got)
	}
}

// silence has brokers answer no publish until free is called.
func (w *world) silence(t *testing.T) (asked <-chan struct{}, free func()) {
	requests, ended := make(chan struct{}, 100), make(chan struct{})
	w.Cluster().ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		w.Cluster().KeepControl()
		requests <- struct{}{}
		w.Cluster().SleepControl(func() { <-ended })
		return nil, nil, false
	})
	free = sync.OnceFunc(func() { close(ended) })
	t.Cleanup(free)
	return requests, free
}

// TestSilentBrokersAreUnreachable though they take connections.
func TestSilentBrokersAreUnreachable(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.silence(t)
	p, err := transporttest.OpenClosingPublisher(w.transport(outboxkafka.TransportConfig{
		Publisher: outboxkafka.PublisherConfig{DeliveryTimeout: time.Second},
	}))
	check(t, err)
	defer p.Close()
	if err := p.Publish(t.Context(), event("k", "{}")); !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}

// TestAPublishThatGaveUpReordersNothing has brokers that answer nothing until the publisher has
// given up on the first event of a key.
func TestAPublishThatGaveUpReordersNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	asked, free := w.silence(t)
	p := w.publisher(t)
	first, second := event("k", "1"), event("k", "2")
	ctx, cancel := context.WithCancel(t.Context())
	gaveUp := make(chan error, 1)
	go func() { gaveUp <- p.Publish(ctx, first) }()
	eventually.Receive(t, "the request", asked)
	cancel()
	err := eventually.Receive(t, "the publisher to give up", gaveUp)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	published := make(chan error, 1)
	go func() {
		published <- errors.Join(p.Publish(t.Context(), first), p.Publish(t.Context(), second))
	}()
	free()
	check(t, eventually.Receive(t, "the publishes", published))
	var bodies string
	for _, r := range w.stored(t, topic) {
		bodies += string(r.Value)
	}
	if strings.Trim(bodies, "1") != "2" || !strings.HasSuffix(bodies, "2") {
		t.Errorf("got events %s, want the first one, perhaps again, and then the second", bodies)
	}
}

// throttled receives the pauses that brokers ask for.
type throttled chan time.Duration

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (c throttled) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) { c <- d }

// TestAThrottledPublishIsStoredOnce has the broker refuse the first attempt, and ask for a pause.
func TestAThrottledPublishIsStoredOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.Cluster().ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		answer := r.ResponseKind().(*kmsg.ProduceResponse)
		answer.ThrottleMillis = 50
		for _, asked := range r.(*kmsg.ProduceRequest).Topics {
			topic := kmsg.NewProduceResponseTopic()
			topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
			for _, p := range asked.Partitions {
				partition := kmsg.NewProduceResponseTopicPartition()
				partition.Partition = p.Partition
				partition.ErrorCode = kerr.NotEnoughReplicas.Code
				topic.Partitions = append(topic.Partitions, partition)
			}
			answer.Topics = append(answer.Topics, topic)
		}
		return answer, nil, true
	})
	pauses := make(throttled, 100)
	p := w.publisher(t, kgo.WithHooks(pauses))
	check(t, p.Publish(t.Context(), event("k", "{}")))
	if got := eventually.Receive(t, "a pause", pauses); got != 50*time.Millisecond {
		t.Errorf("a pause of %v, want 50 ms", got)
	}
	if got := count(w.Cluster(), topic); got != 1 {
		t.Errorf("stored %d times", got)
	}
}

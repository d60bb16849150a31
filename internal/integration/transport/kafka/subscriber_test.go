//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func TestSubscriber(t *testing.T) {
	t.Parallel()
	testSubscriber(t)
}

// TestSubscriberWithAssignmentsOfTheBroker uses the group protocol of Kafka 4 (KIP-848).
func TestSubscriberWithAssignmentsOfTheBroker(t *testing.T) {
	testSubscriber(t, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
}

func testSubscriber(t *testing.T, options ...kgo.Opt) { testSubscriberOn(t, onKfake, options...) }

func testSubscriberOn(t *testing.T, open func(*testing.T) venue, options ...kgo.Opt) {
	conformance.TestSubscriber(t,
		func(t *testing.T, ackWait time.Duration) conformance.SubscriberHarness {
			v := open(t)
			w := v.w
			raw := w.connect(t, kgo.DefaultProduceTopic(v.topic))
			publish := func(ctx context.Context, headers ...string) error {
				r := &kgo.Record{}
				for i := 0; i < len(headers); i += 2 {
					r.Headers = append(r.Headers,
						kgo.RecordHeader{Key: headers[i], Value: []byte(headers[i+1])})
				}
				return raw.ProduceSync(ctx, r).FirstErr()
			}
			return conformance.SubscriberHarness{
				Publisher:      redirected{w.publisher(t), v.topic},
				PublishForeign: func(ctx context.Context) error { return publish(ctx) },
				PublishMalformed: func(ctx context.Context) error {
					return publish(ctx,
						"ce_specversion", "1.0", "ce_type", "thing.happened@1", "ce_id", "")
				},
				Subscribe: func(
					h inbox.Handler, cfg subscribe.Config,
				) (conformance.Member, error) {
					var line cable
					over := w.transport(outboxkafka.TransportConfig{}, slices.Concat([]kgo.Opt{
						kgo.WithHooks(v),
						kgo.Dialer(line.dial), kgo.HeartbeatInterval(200 * time.Millisecond),
						kgo.SessionTimeout(min(max(ackWait, 5*time.Second), 45*time.Second)),
					}, options)...)
					s, err := v.consumer().Subscribe(over, h, cfg)
					return conformance.Member{Subscriber: s, Crash: line.cut}, err
				},
				Unsettled:   v.unsettled,
				Partitioned: true,
				FetchBytes:  1 << 20,
				Stop:        v.stop,
				Restart:     v.restart,
			}
		})
}

// inOnePartition has all events in the partition 0 of topic.
func inOnePartition() kfake.Opt { return kfake.SeedTopics(1, topic) }

// TestAPoisonMessageStopsNobodyElse has thousands of successors of a message that fails, between as
// many of other keys. All of those are handled, and do not come again when the partition moves.
// Once the message is handled, its successors are, in order.
func TestAPoisonMessageStopsNobodyElse(t *testing.T) {
	t.Parallel()
	const n = 5000
	w := newWorld(t, inOnePartition())
	p := w.publisher(t)
	for i := range n { // the publisher keeps the order of a key if one of it is published at a time
		batch := []*outbox.Message{event("poison", fmt.Sprint(i)), event(fmt.Sprint(i), "other")}
		check(t, errors.Join(p.PublishBatch(t.Context(), batch)...))
	}
	var cured atomic.Bool
	var others atomic.Int64
	var mu sync.Mutex
	var successors []string
	handler := handlerFunc(func(_ context.Context, m *outbox.Message) error {
		switch {
		case m.Key != "poison":
			others.Add(1)
		case !cured.Load():
			return errors.New("poison")
		default:
			mu.Lock()
			defer mu.Unlock()
			successors = append(successors, string(m.Payload))
		}
		return nil
	})
	first := w.start(t, subscribe.Config{}, handler)
	w.untilSettled(t, n)
	first.untilLag(t, 2*n)
	first.Stop()
	check(t, w.Cluster().MoveTopicPartition(topic, 0, (w.Cluster().LeaderFor(topic, 0)+1)%3))
	second := w.start(t, subscribe.Config{}, handler)
	cured.Store(true)
	w.untilSettled(t, 0)
	if log := second.log.String(); strings.Contains(log, "lost messages") {
		t.Errorf("another leader counts as a loss:\n%.1000s", log)
	}
	mu.Lock()
	defer mu.Unlock()
	if others.Load() != n || len(successors) != n {
		t.Errorf("%d and %d events were handled, want each of %d once",
			others.Load(), len(successors), n)
	}
	for i, body := range successors {
		if body != fmt.Sprint(i) {
			t.Fatalf("event %s was handled as number %d", body, i)
		}
	}
}

// TestAPartitionThatIsFullSaysSoAndGoesOn has the handlers of thousands of keys fail.
func TestAPartitionThatIsFullSaysSoAndGoesOn(t *testing.T) {
	t.Parallel()
	const n = 2500
	w := newWorld(t, inOnePartition())
	check(t, errors.Join(w.publisher(t).PublishBatch(t.Context(), batchOf(n))...))
	var works atomic.Bool
	r := w.start(t, subscribe.Config{}, handlerFunc(
		func(context.Context, *outbox.Message) error {
			if !works.Load() {
				return errors.New("the database is down")
			}
			return nil
		}))
	r.logs(t, "nothing more is read from the partition")
	works.Store(true)
	w.untilSettled(t, 0)
}

// TestAPartitionMovesOnceItsHandlersHaveEnded has members come while events are being handled. None
// is handled twice.
func TestAPartitionMovesOnceItsHandlersHaveEnded(t *testing.T) {
	t.Parallel()
	const n = 40
	w := newWorld(t)
	check(t, errors.Join(w.publisher(t).PublishBatch(t.Context(), batchOf(n))...))
	var handled atomic.Int64
	busy, free := make(chan struct{}, n), make(chan struct{})
	handler := handlerFunc(func(context.Context, *outbox.Message) error {
		busy <- struct{}{}
		<-free
		handled.Add(1)
		return nil
	})
	w.start(t, subscribe.Config{Concurrency: n}, handler)
	for range n {
		eventually.Receive(t, "a busy handler", busy)
	}
	w.start(t, subscribe.Config{}, handler)
	_, err := w.Cluster().WaitGroupStable(t.Context(), group, 2)
	check(t, err)
	close(free)
	w.untilSettled(t, 0)
	check(t, errors.Join(w.publisher(t).PublishBatch(t.Context(), batchOf(n))...))
	w.untilSettled(t, 0)
	if got := handled.Load(); got != 2*n {
		t.Errorf("handled %d deliveries, want each of %d events once", got, 2*n)
	}
}

// TestRunEndsIfTheDatabaseCannotBeUsed, whichever partition says so, and nothing is committed.
func TestRunEndsIfTheDatabaseCannotBeUsed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	check(t, errors.Join(w.publisher(t).PublishBatch(t.Context(), batchOf(20))...))
	r := w.start(t, subscribe.Config{}, handlerFunc(
		func(context.Context, *outbox.Message) error {
			return fmt.Errorf("claim: %w", outbox.ErrUnusable)
		}))
	err := r.Wait()
	if !errors.Is(err, outbox.ErrUnusable) {
		t.Errorf("Run returned %v, want ErrUnusable", err)
	}
	w.untilSettled(t, 20)
}

// TestRemovedMessagesAreReported has retention remove messages that the group has not read.
func TestRemovedMessagesAreReported(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inOnePartition())
	handler := handlerFunc(func(context.Context, *outbox.Message) error { return nil })
	w.publish(t, event("k", "1"))
	first := w.start(t, subscribe.Config{}, handler)
	w.untilSettled(t, 0)
	first.Stop()
	w.publish(t, event("k", "2"), event("k", "3"))
	check(t, w.Cluster().DeleteRecords(topic, 0, 2))
	second := w.start(t, subscribe.Config{}, handler)
	second.logs(t, "retention has removed messages that were not handled")
}

// TestLostMessagesAreReported has a broker forget how far its log went. What it still has comes
// again.
func TestLostMessagesAreReported(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inOnePartition())
	w.publish(t, event("k", "1"))
	var handled atomic.Int64
	r := w.start(t, subscribe.Config{}, handlerFunc(
		func(context.Context, *outbox.Message) error {
			handled.Add(1)
			return nil
		}))
	w.untilSettled(t, 0)
	w.Cluster().Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.Fetch}, Topic: topic, Err: kerr.OffsetOutOfRange,
	})
	r.logs(t, "lost records")
	w.publish(t, event("k", "2"))
	eventually.True(t, "both handled after the loss", func() bool { return handled.Load() >= 3 })
}

// TestWhatWaitsOutlivesALoss has brokers lose messages behind one whose handler fails.
func TestWhatWaitsOutlivesALoss(t *testing.T) {
	t.Parallel()
	t.Run("at an unknown offset", func(t *testing.T) {
		outliveLoss(t, kerr.OffsetOutOfRange, "was reset to offset 0")
	})
	t.Run("where the leader's epoch ended", func(t *testing.T) {
		outliveLoss(t, kerr.FencedLeaderEpoch, "was reset to offset 1")
	})
}

// endEpochAtOne answers that the leader's epoch ended after the first message.
func endEpochAtOne(r kmsg.Request) (kmsg.Response, error, bool) {
	answer := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	answer.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{
		Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: 1}},
	}}
	return answer, nil, true
}

func outliveLoss(t *testing.T, fetchError *kerr.Error, reset string) {
	w := newWorld(t, inOnePartition())
	waits := event("poison", "{}")
	w.publish(t, waits)
	w.publish(t, event("k", "{}"))
	var cured atomic.Bool
	got := make(chan outbox.ID, 100)
	r := w.start(t, subscribe.Config{}, handlerFunc(
		func(_ context.Context, m *outbox.Message) error {
			if m.ID == waits.ID && !cured.Load() {
				return errors.New("poison")
			}
			got <- m.ID
			return nil
		}))
	eventually.Receive(t, "a delivery", got)

	w.Cluster().ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), endEpochAtOne)
	w.Cluster().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: topic, Err: fetchError})
	r.logs(t, reset)
	cured.Store(true)
	for eventually.Receive(t, "a delivery", got) != waits.ID {
	}
}

// TestATopicThatIsCreatedAgainIsRead from its beginning: its offsets are those of other messages.
func TestATopicThatIsCreatedAgainIsRead(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inOnePartition())
	got := make(chan string, 10)
	w.start(t, subscribe.Config{}, handlerFunc(
		func(_ context.Context, m *outbox.Message) error { got <- string(m.Payload); return nil }))
	w.publish(t, event("k", "1"), event("k", "2"))
	eventually.Receive(t, "a delivery", got)
	eventually.Receive(t, "a delivery", got)
	check(t, w.Cluster().DeleteTopic(topic))
	check(t, w.Cluster().CreateTopic(topic, 1, nil))
	w.publish(t, event("k", "new"))
	if body := eventually.Receive(t, "a delivery", got); body != "new" {
		t.Errorf("handled %s, want the new topic's first message", body)
	}
}

// TestBrokersThatNeverAnsweredAreReported, since their address is wrong or SASL is missing.
func TestBrokersThatNeverAnsweredAreReported(t *testing.T) {
	t.Parallel()
	for want, options := range map[string][]kgo.Opt{
		"connection refused": {kgo.SeedBrokers("127.0.0.1:1")},
		"is SASL missing":    nil,
	} {
		r := newWorld(t, kfake.EnableSASL()).start(t, subscribe.Config{},
			handing(nil), options...)
		r.logs(t, want)
		r.Stop()
	}
}

// TestANewGroupBeginsWithTheOldestMessage whatever the options say, which name topics by a pattern.
func TestANewGroupBeginsWithTheOldestMessage(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	want := event("k", "{}")
	w.publish(t, want)
	got := make(chan outbox.ID, 1)
	w.startIn(t, groupOf(group, `orders\..*`), subscribe.Config{}, handing(got),
		kgo.ConsumeRegex(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	if id := eventually.Receive(t, "a delivery", got); id != want.ID {
		t.Errorf("got %v, want %v", id, want.ID)
	}
}

// TestWhatPreventsReadingIsReported once, and the subscriber goes on once it is mended.
func TestWhatPreventsReadingIsReported(t *testing.T) {
	t.Parallel()
	handler := handlerFunc(func(context.Context, *outbox.Message) error { return nil })
	for name, key := range map[string]kmsg.Key{
		"reading": kmsg.Fetch, "committing": kmsg.OffsetCommit, "joining": kmsg.JoinGroup,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, inOnePartition())
			answer := kerr.TopicAuthorizationFailed
			if key == kmsg.JoinGroup {
				answer = kerr.GroupAuthorizationFailed
			}
			fault := w.Cluster().Fault(kfake.Fault{Keys: []kmsg.Key{key}, Err: answer, Count: -1,
				TopLevel: key == kmsg.JoinGroup})
			w.publish(t, event("k", "{}"))
			r := w.start(t, subscribe.Config{}, handler)
			r.logs(t, answer.Message)
			check(t, fault.Wait(t.Context(), 4))
			if n := strings.Count(r.log.String(), answer.Message+":"); n != 1 {
				t.Errorf("logged %d times:\n%s", n, r.log)
			}
			fault.Remove()
			w.untilSettled(t, 0)
		})
	}
	t.Run("missing topic", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t)
		r := w.startIn(t, groupOf(group, "returns"), subscribe.Config{}, handler)
		r.logs(t, "UNKNOWN_TOPIC_OR_PARTITION")
	})
}

func TestStructuredEventsAreRead(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	want := event("k", `{"a":1}`)
	body, err := cloudevents.EncodeJSON(want)
	check(t, err)
	check(t, w.connect(t).ProduceSync(t.Context(), &kgo.Record{
		Topic: topic, Value: body, Headers: []kgo.RecordHeader{
			{Key: "Content-Type", Value: []byte(cloudevents.MediaTypeJSON)},
		},
	}).FirstErr())
	got := make(chan *outbox.Message, 1)
	w.start(t, subscribe.Config{}, handlerFunc(
		func(_ context.Context, m *outbox.Message) error { got <- m; return nil }))
	m := eventually.Receive(t, "a delivery", got)
	if m.ID != want.ID || m.Key != "k" || string(m.Payload) != `{"a":1}` {
		t.Errorf("got %v with key %q and payload %s", m, m.Key, m.Payload)
	}
}

func TestSubscribersThatCannotWorkAreRefused(t *testing.T) {
	t.Parallel()
	h := handlerFunc(func(context.Context, *outbox.Message) error { return nil })
	for name, c := range map[string]struct {
		options []kgo.Opt
		config  subscribe.Config
		want    string
	}{
		"other commits": {[]kgo.Opt{kgo.GreedyAutoCommit()}, subscribe.Config{}, "autocommit"},
		"a configuration that cannot be": {
			nil, subscribe.Config{Concurrency: -1}, "Concurrency is -1",
		},
	} {
		over := outboxkafka.NewTransport(c.options, outboxkafka.TransportConfig{})
		_, err := groupOf(group, topic).Subscribe(over, h, c.config)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	over := outboxkafka.NewTransport(nil, outboxkafka.TransportConfig{})
	s, err := groupOf(group).Subscribe(over, h, subscribe.Config{})
	check(t, err)
	if err := s.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "ConsumeTopics") {
		t.Errorf("without topics Run returned %v", err)
	}
}

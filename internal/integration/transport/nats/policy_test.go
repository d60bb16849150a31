//go:build servers

package servertest

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestEnsureConsumerRefusesConsumersThatSkipMessages(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.consumer(t, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverNewPolicy, MaxAckPending: -1,
	})
	w.publish(t, event("k", "1"), event("k", "2"))
	_, err := outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS", orderedConfig(1).Consumer)
	check(t, err) // it skips nothing
	for name, config := range map[string]jetstream.ConsumerConfig{
		"last":    {DeliverPolicy: jetstream.DeliverLastPolicy},
		"subject": {DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy},
		"new":     {DeliverPolicy: jetstream.DeliverNewPolicy},
		"pinned":  {PriorityPolicy: jetstream.PriorityPolicyPinned, PriorityGroups: []string{"a"}},
	} {
		config.Durable, config.FilterSubject, config.MaxAckPending = name, "orders.placed", -1
		w.consumer(t, config)
		_, err := outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS",
			jetstream.ConsumerConfig{Durable: name, FilterSubject: "orders.placed"})
		if err == nil || !strings.Contains(err.Error(), "recreate it") {
			t.Errorf("%s: got error %v, want a refusal", name, err)
		}
		_, err = outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS", config)
		if (err != nil) != (name == "pinned") {
			t.Errorf("%s, when requested: got error %v", name, err)
		}
	}
}

// The server counts a consumer's pending messages some time after it has stored them, so a consumer
// on a busy stream seems to have fewer messages than the stream.
func TestEnsureConsumerAcceptsConsumersOfBusyStreams(t *testing.T) {
	t.Parallel()
	for _, policy := range []jetstream.DeliverPolicy{
		jetstream.DeliverNewPolicy, jetstream.DeliverLastPolicy,
		jetstream.DeliverLastPerSubjectPolicy,
	} {
		t.Run(policy.String(), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.store(t, "orders.other", "orders.other")
			if policy != jetstream.DeliverNewPolicy {
				w.store(t, "orders.placed")
			}
			config := jetstream.ConsumerConfig{Durable: "stock", FilterSubject: "orders.placed"}
			existing := config
			existing.DeliverPolicy, existing.MaxAckPending = policy, -1
			w.consumer(t, existing)
			w.store(t, "orders.placed", "orders.placed")

			_, err := outboxnats.EnsureConsumer(t.Context(), uncounted{w.js}, "ORDERS", config)
			check(t, err)
		})
	}
}

// This consumer starts at the oldest message, and skips a later one.
func TestEnsureConsumerRefusesToSkipASupersededMessage(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.store(t, "orders.placed", "orders.paid", "orders.paid")
	w.consumer(t, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: "orders.>",
		MaxAckPending: -1,
	})
	_, err := outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS",
		jetstream.ConsumerConfig{Durable: "stock", FilterSubject: "orders.>"})
	if err == nil || !strings.Contains(err.Error(), "recreate it") {
		t.Errorf("got error %v, want a refusal", err)
	}
}

// The user may lack the right to get messages, and a denied request would delay the start.
func TestEnsureConsumerGetsNoMessageForAnIdleConsumer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.store(t, "orders.other")
	w.consumer(t, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverNewPolicy, FilterSubject: "orders.placed",
		MaxAckPending: -1,
	})
	requests, err := w.nc.SubscribeSync("$JS.API.STREAM.MSG.GET.>")
	w.subscribed(t, err)

	_, err = outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS",
		jetstream.ConsumerConfig{Durable: "stock", FilterSubject: "orders.placed"})
	check(t, err)

	check(t, w.nc.FlushTimeout(eventually.Patience))
	if n, _, err := requests.Pending(); n != 0 || err != nil {
		t.Errorf("got %d requests for messages and error %v, want none", n, err)
	}
}

// store publishes an empty message to each subject.
func (w *world) store(t *testing.T, subjects ...string) {
	t.Helper()
	for _, subject := range subjects {
		_, err := w.js.Publish(t.Context(), subject, nil)
		check(t, err)
	}
}

// uncounted is a server that has not yet counted any pending message of its consumers.
type uncounted struct{ jetstream.JetStream }

func (u uncounted) Consumer(ctx context.Context, stream, name string) (jetstream.Consumer, error) {
	return withoutPending(u.JetStream.Consumer(ctx, stream, name))
}

func (u uncounted) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	stream, err := u.JetStream.Stream(ctx, name)
	return uncountedStream{stream}, err
}

type uncountedStream struct{ jetstream.Stream }

func (u uncountedStream) Consumer(ctx context.Context, name string) (jetstream.Consumer, error) {
	return withoutPending(u.Stream.Consumer(ctx, name))
}

func withoutPending(c jetstream.Consumer, err error) (jetstream.Consumer, error) {
	if err == nil {
		c.CachedInfo().NumPending = 0
	}
	return c, err
}

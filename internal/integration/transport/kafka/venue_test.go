//go:build servers

package servertest

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
)

// venue is where one conformance test runs. Its topic stands in for conformance.Topic, so that
// tests can share a broker.
type venue struct {
	w             *world
	topic, group  string
	unsettled     func(context.Context) (int, error)
	stop, restart func()
}

func onKfake(t *testing.T) venue {
	dataDir := t.TempDir()
	w := newWorld(t, kfake.DataDir(dataDir))
	return venue{
		w: w, topic: conformance.Topic, group: group,
		stop: w.Stop,
		restart: func() {
			check(t, forgetBrokerAssignments(dataDir))
			w.restart(t)
		},
		unsettled: func(ctx context.Context) (int, error) {
			return w.unsettled(ctx, conformance.Topic)
		},
	}
}

// consumer returns the group of the venue's subscribers, which also need kgo.WithHooks(v).
func (v venue) consumer() transporttest.Group { return groupOf(v.group, v.topic) }

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered.
func (venue) OnFetchRecordBuffered(r *kgo.Record) { r.Topic = conformance.Topic }

// redirected publishes all messages to one topic.
type redirected struct {
	outbox.Publisher
	topic string
}

func (r redirected) Publish(ctx context.Context, m *outbox.Message) error {
	return r.Publisher.Publish(ctx, r.redirect(m))
}

func (r redirected) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	moved := make([]*outbox.Message, len(batch))
	for i, m := range batch {
		moved[i] = r.redirect(m)
	}
	return r.Publisher.(outbox.BatchPublisher).PublishBatch(ctx, moved)
}

func (r redirected) redirect(m *outbox.Message) *outbox.Message {
	if m.Topic == r.topic {
		return m
	}
	moved := *m
	moved.Topic = r.topic
	return &moved
}

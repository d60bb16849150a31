//go:build servers

package servertest

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
)

// TestATopicIsCreatedOnce so that it loses nothing, and found from then on.
func TestATopicIsCreatedOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.publisher(t)
	if err := p.CheckTopic(t.Context(), "stock"); err == nil ||
		!strings.Contains(err.Error(), "create it") {
		t.Errorf("got error %v of a topic that does not exist", err)
	}
	for _, partitions := range []int{6, 3, 7} { // an existing topic keeps its partitions
		check(t, w.ensure(t, "stock", partitions))
	}
	check(t, p.CheckTopic(t.Context(), "stock"))
	check(t, w.problems(t, "stock"))
	if got := len(w.Cluster().PartitionInfos("stock")); got != 6 {
		t.Errorf("got %d partitions, want 6", got)
	}

	demanding := w.transport(outboxkafka.TransportConfig{Replicas: 4})
	err := transporttest.CheckTopics(t.Context(), demanding, "stock")
	if want := "replica count is 3"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one with %s", err, want)
	}
}

// TestATopicThatLosesEventsIsNamed with what to change.
func TestATopicThatLosesEventsIsNamed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.publisher(t)
	for setting, value := range map[string]string{
		"cleanup.policy": "compact,delete", "min.insync.replicas": "1",
		"retention.bytes": "1000000",
	} {
		w.create(t, setting, map[string]string{"min.insync.replicas": "2", setting: value})
		for _, err := range []error{p.CheckTopic(t.Context(), setting), w.problems(t, setting)} {
			if err == nil || !strings.Contains(err.Error(), "set "+setting) {
				t.Errorf("got error %v, want one that says what to do about %s", err, setting)
			}
		}
	}
}

func TestTheTopicAndTheClientLimitAPayload(t *testing.T) {
	t.Parallel()
	const client, small = 1_000_012, 100_000
	w := newWorld(t)
	w.create(t, "small", map[string]string{"max.message.bytes": "100000"})
	w.create(t, "large", map[string]string{"max.message.bytes": "100000000"})
	for topic, want := range map[string]int{"small": small, "large": client} {
		got, err := w.publisher(t).MaxPayload(t.Context(), topic)
		if err != nil || got != want-outbox.MaxEnvelopeBytes {
			t.Errorf("%s: got %d, %v", topic, got, err)
		}
	}
}

func TestMaxPayloadFollowsTheClientsLimitForTheTopic(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.create(t, "large", map[string]string{"max.message.bytes": "100000000"})
	limit := func(topic string) int32 { return int32(1+len(topic)) << 20 }
	got, err := w.publisher(t, kgo.ProducerBatchMaxBytesFn(limit)).MaxPayload(t.Context(), "large")
	if want := int(limit("large")) - outbox.MaxEnvelopeBytes; err != nil || got != want {
		t.Errorf("got %d, %v, want %d", got, err, want)
	}
}

// create creates a topic of one partition and three replicas.
func (w *world) create(t *testing.T, name string, settings map[string]string) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 3
	for name, value := range settings {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = name, &value
		topic.Configs = append(topic.Configs, c)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	answer, err := request.RequestWith(t.Context(), w.connect(t))
	check(t, err)
	if code := answer.Topics[0].ErrorCode; code != 0 {
		t.Fatalf("create topic %s: error code %d", name, code)
	}
}

//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	kafkaScheme = "kafka://"
	kafkaTopic  = "things"
)

// kafkaBroker is a cluster with a topic of six partitions, which a group consumes. Clients connect
// to the addresses that it tells them, past any proxy.
type kafkaBroker struct{ *kafkaenv.Server }

func openKafka(w *world) kafkaBroker {
	return kafkaBroker{kafkaenv.New(w.T,
		kfake.SeedTopics(6, kafkaTopic), kfake.GroupMinSessionTimeout(time.Second))}
}

func (b kafkaBroker) address(*world, string) string {
	return kafkaScheme + strings.Join(b.Addresses(), ",")
}

func (b kafkaBroker) faults(w *world) []fault {
	return []fault{{"stop the broker", 1, func(random *rand.Rand) string {
		d := breather(random)
		b.Stop()
		pause(w.Context(), d)
		must(w.T, b.Restart())
		return fmt.Sprint("for ", d)
	}}}
}

func (b kafkaBroker) unsettled(w *world) (n int) {
	commits := map[int32]kfake.GroupCommit{}
	if info := b.Cluster().GroupInfo(durable); info != nil {
		commits = info.Commits[kafkaTopic]
		if len(info.Members) > len(w.of("consumer")) {
			b.expel(w, info.Members)
		}
	}
	for _, p := range b.Cluster().PartitionInfos(kafkaTopic) {
		n += int(p.HighWatermark - commits[p.Partition].Offset)
	}
	return n
}

// expel removes members from the group, and those that are alive join again. Unlike Kafka, kfake
// keeps a member for ever, with its partitions, if it died while it waited for the others to join.
func (b kafkaBroker) expel(w *world, members []kfake.GroupMember) {
	w.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()...))
	must(w.T, err)
	defer c.Close()
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group = durable
	for _, m := range members {
		leaving := kmsg.NewLeaveGroupRequestMember()
		leaving.MemberID = m.MemberID
		request.Members = append(request.Members, leaving)
	}
	_, err = request.RequestWith(w.Context(), c)
	must(w.T, err)
	w.Logf("%d members were asked to join the group again", len(members))
}

func (b kafkaBroker) state() string { return fmt.Sprintf("%+v", b.Cluster().GroupInfo(durable)) }

func (b kafkaBroker) messages(w *world) []message {
	total := 0
	for _, p := range b.Cluster().PartitionInfos(kafkaTopic) {
		total += int(p.HighWatermark)
	}
	return readKafka(w, b.Addresses(), total)
}

// readKafka reads the topic, which holds total messages.
func readKafka(w *world, addresses []string, total int) (all []message) {
	w.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumeTopics(kafkaTopic))
	must(w.T, err)
	defer c.Close()
	for len(all) < total {
		fetches := c.PollFetches(w.Context())
		must(w.T, fetches.Err())
		for _, r := range fetches.Records() {
			header := func(name string) string {
				for _, h := range r.Headers {
					if h.Key == name {
						return string(h.Value)
					}
				}
				return ""
			}
			all = append(all, w.message("ce_", header, r.Timestamp))
		}
	}
	return all
}

// kafkaClient is the addresses of brokers, with commas between them.
type kafkaClient string

func (c kafkaClient) brokers() kgo.Opt { return kgo.SeedBrokers(strings.Split(string(c), ",")...) }

func (c kafkaClient) Close() {}

func (c kafkaClient) publisher() (outbox.BatchPublisher, error) {
	return transporttest.OpenPublisher(
		outboxkafka.NewTransport([]kgo.Opt{c.brokers()}, outboxkafka.TransportConfig{}))
}

// subscriber has a short RebalanceTimeout. Unlike Kafka, kfake forgets a member that waits for a
// rebalance for longer than its session, and never answers it. The client joins again ten seconds
// after that timeout; until then events stand still, and none is lost.
func (c kafkaClient) subscriber(
	_ context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	over := outboxkafka.NewTransport([]kgo.Opt{
		c.brokers(),
		kgo.SessionTimeout(2 * time.Second), kgo.HeartbeatInterval(200 * time.Millisecond),
		kgo.RebalanceTimeout(2 * time.Second),
	}, outboxkafka.TransportConfig{})
	group := transporttest.Group{Name: durable, Topics: []string{kafkaTopic}}
	return group.Subscribe(over, h, config)
}

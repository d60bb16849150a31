//go:build servers

package servertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	topic = "orders.placed"
	group = "stock"
)

// world is a cluster of three brokers.
type world struct {
	*kafkaenv.Server // nil on Apache Kafka
	addresses        []string
	log              logReader
}

// newWorld returns a cluster with the topics of the suites and of event, of four partitions each.
func newWorld(t testing.TB, options ...kfake.Opt) *world {
	t.Helper()
	w := &world{Server: kafkaenv.New(t, append([]kfake.Opt{
		kfake.SeedTopics(4, conformance.Topic, topic), kfake.GroupMinSessionTimeout(time.Second),
		kfake.BrokerConfigs(map[string]string{
			"group.consumer.session.timeout.ms":    "5000",
			"group.consumer.heartbeat.interval.ms": "200",
		}),
	}, options...)...)}
	w.addresses = w.Addresses()
	w.log.client = w.connect(t, kgo.ConsumeTopics(conformance.Topic, topic))
	return w
}

// brokers returns the option that every client needs.
func (w *world) brokers() kgo.Opt { return kgo.SeedBrokers(w.addresses...) }

func (w *world) connect(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{w.brokers()}, options...)...)
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

// transport returns a transport to the cluster.
func (w *world) transport(
	config outboxkafka.TransportConfig, options ...kgo.Opt,
) *outboxkafka.Transport {
	return outboxkafka.NewTransport(append([]kgo.Opt{w.brokers()}, options...), config)
}

// ensure creates a topic if it is missing.
func (w *world) ensure(t testing.TB, name string, partitions int) error {
	over := w.transport(outboxkafka.TransportConfig{Partitions: partitions})
	return transporttest.EnsureTopics(t.Context(), over, name)
}

// problems returns the problems that the transport's Check finds with a topic.
func (w *world) problems(t testing.TB, name string) error {
	return transporttest.CheckTopics(t.Context(), w.transport(outboxkafka.TransportConfig{}), name)
}

func (w *world) publisher(t testing.TB, options ...kgo.Opt) transporttest.ClosingPublisher {
	t.Helper()
	p, err := transporttest.OpenClosingPublisher(
		w.transport(outboxkafka.TransportConfig{}, options...))
	check(t, err)
	t.Cleanup(p.Close)
	return p
}

func (w *world) publish(t *testing.T, messages ...*outbox.Message) {
	t.Helper()
	p := w.publisher(t)
	for _, m := range messages {
		check(t, p.Publish(t.Context(), m))
	}
}

// logReader reads all that is published.
type logReader struct {
	client  *kgo.Client
	mu      sync.Mutex
	records []*kgo.Record
}

// restart restarts the cluster. It replaces the reader, whose client may not resume on kfake.
func (w *world) restart(t testing.TB) {
	t.Helper()
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	check(t, w.Restart())
	w.log.client = w.connect(t, kgo.ConsumeTopics(conformance.Topic, topic))
	w.log.records = nil
}

// records returns the records of all topics, once the reader has those up to the end.
func (w *world) records(ctx context.Context) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, eventually.Patience)
	defer cancel()
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	cluster := w.Cluster()
	if cluster == nil {
		return nil, errors.New("the cluster is stopped")
	}
	for len(w.log.records) < count(cluster, conformance.Topic)+count(cluster, topic) {
		fetches := w.log.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		w.log.records = append(w.log.records, fetches.Records()...)
	}
	return slices.Clone(w.log.records), nil
}

// count returns how many records were published to a topic.
func count(cluster *kfake.Cluster, topic string) (n int) {
	for _, p := range cluster.PartitionInfos(topic) {
		n += int(p.HighWatermark)
	}
	return n
}

// stored returns the records of a topic.
func (w *world) stored(t *testing.T, topic string) []*kgo.Record {
	t.Helper()
	records, err := w.records(t.Context())
	check(t, err)
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Topic != topic })
}

// unsettled returns how many messages of a topic the group has not handled, by its commits.
func (w *world) unsettled(ctx context.Context, topic string) (n int, err error) {
	records, err := w.records(ctx)
	if err != nil {
		return 0, err
	}
	handled := map[int32]func(*kgo.Record) bool{}
	if info := w.Cluster().GroupInfo(group); info != nil {
		for number, c := range info.Commits[topic] {
			handled[number] = handledBy(c.Offset, c.Metadata)
		}
	}
	for _, r := range records {
		if covers := handled[r.Partition]; r.Topic == topic && (covers == nil || !covers(r)) {
			n++
		}
	}
	return n, nil
}

func event(key, body string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "order.placed", Version: 1, Source: "shop/orders",
		Topic: topic, Key: key, Payload: []byte(body), ContentType: "application/json",
		CreatedAt: time.Now().UTC(),
	}
}

// handlerFunc makes a handler of a function.
type handlerFunc func(ctx context.Context, m *outbox.Message) error

func (f handlerFunc) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if err := f(ctx, m); err != nil {
		return inbox.OutcomeFailed, err
	}
	return inbox.OutcomeApplied, nil
}

// running is a subscriber at work.
type running struct {
	transporttest.Subscriber
	*servicetest.Task
	log *lockedBuffer
}

func (r *running) untilLag(t *testing.T, want int64) {
	t.Helper()
	eventually.Equal(t, "the lag", func() int64 {
		lag, err := r.Lag(t.Context())
		if err != nil {
			return -1
		}
		return lag
	}, want)
}

// start runs a subscriber to topic until the test ends, or Stop is called.
func (w *world) start(
	t *testing.T, cfg subscribe.Config, h inbox.Handler, options ...kgo.Opt,
) *running {
	t.Helper()
	return w.startIn(t, groupOf(group, topic), cfg, h, options...)
}

func groupOf(name string, topics ...string) transporttest.Group {
	return transporttest.Group{Name: name, Topics: topics}
}

// startIn is start for another group or other topics.
func (w *world) startIn(
	t *testing.T, g transporttest.Group, cfg subscribe.Config, h inbox.Handler, options ...kgo.Opt,
) *running {
	t.Helper()
	r := &running{log: &lockedBuffer{}}
	cfg.Logger = slog.New(slog.NewTextHandler(r.log, nil))
	if cfg.MaxRetryDelay == 0 {
		cfg.MinRetryDelay, cfg.MaxRetryDelay = 20*time.Millisecond, 100*time.Millisecond
	}
	options = append([]kgo.Opt{kgo.HeartbeatInterval(200 * time.Millisecond)}, options...)
	var err error
	r.Subscriber, err = g.Subscribe(w.transport(outboxkafka.TransportConfig{}, options...), h, cfg)
	check(t, err)
	r.Task = servicetest.Launch(t, r.Run)
	return r
}

// logs waits until the subscriber has logged a text.
func (r *running) logs(t *testing.T, text string) {
	t.Helper()
	eventually.Succeeds(t, func() error {
		if log := r.log.String(); !strings.Contains(log, text) {
			return fmt.Errorf("the log has no %q:\n%.4000s", text, log)
		}
		return nil
	})
}

// untilSettled waits until all but some messages of topic are handled. It compares the stored
// records with the group's commits, so it cannot miss a record that was just published.
func (w *world) untilSettled(t *testing.T, left int) {
	t.Helper()
	eventually.Succeeds(t, func() error {
		n, err := w.unsettled(t.Context(), topic)
		if err == nil && n != left {
			return fmt.Errorf("got %d unsettled messages, want %d", n, left)
		}
		return err
	})
}

// cable connects a client to the brokers until it is cut.
type cable struct {
	mu          sync.Mutex
	isCut       bool
	connections []net.Conn
}

func (c *cable) dial(ctx context.Context, network, address string) (net.Conn, error) {
	connection, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCut {
		return nil, errors.Join(errors.New("the cable is cut"), connection.Close())
	}
	c.connections = append(c.connections, connection)
	return connection, nil
}

func (c *cable) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCut = true
	for _, connection := range c.connections {
		_ = connection.Close()
	}
}

// lockedBuffer may be written to and read at the same time.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// handing is a handler that passes on the id of each event.
func handing(ids chan<- outbox.ID) handlerFunc {
	return func(_ context.Context, m *outbox.Message) error {
		ids <- m.ID
		return nil
	}
}

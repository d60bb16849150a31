//go:build servers

package servertest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// world is a server with a stream ORDERS on the subjects orders.>.
type world struct {
	server *natsenv.Server
	nc     *nats.Conn
	js     jetstream.JetStream
	stream jetstream.Stream
}

func newWorld(t testing.TB, changes ...func(*jetstream.StreamConfig)) *world {
	t.Helper()
	w := &world{server: natsenv.New(t)}
	w.nc, w.js = w.connect(t)
	cfg := jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.>"}}
	for _, change := range changes {
		change(&cfg)
	}
	var err error
	w.stream, err = w.js.CreateStream(t.Context(), cfg)
	check(t, err)
	return w
}

// connect returns another connection, which lasts until the test ends.
func (w *world) connect(t testing.TB) (*nats.Conn, jetstream.JetStream) {
	t.Helper()
	nc, err := nats.Connect(w.server.URL(),
		nats.Timeout(eventually.Patience), nats.MaxReconnects(-1),
		nats.ReconnectWait(50*time.Millisecond))
	check(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	return nc, js
}

func (w *world) consumer(t *testing.T, cfg jetstream.ConsumerConfig) jetstream.Consumer {
	t.Helper()
	if cfg.Durable == "" {
		cfg.Durable = "stock"
	}
	c, err := w.stream.CreateOrUpdateConsumer(t.Context(), cfg)
	check(t, err)
	ensured, err := outboxnats.EnsureConsumer(t.Context(), w.js, "ORDERS", c.CachedInfo().Config)
	if err != nil {
		return c // some tests need a consumer that EnsureConsumer refuses
	}
	return ensured
}

// look returns the state of the consumer. It does not ask by the value that a subscriber has,
// whose Info may be called by one goroutine only.
func (w *world) look(t *testing.T) *jetstream.ConsumerInfo {
	t.Helper()
	c, err := w.stream.Consumer(t.Context(), "stock")
	check(t, err)
	return c.CachedInfo()
}

func (w *world) publish(t *testing.T, messages ...*outbox.Message) {
	t.Helper()
	p := publisher(t, w.js)
	for _, m := range messages {
		check(t, p.Publish(t.Context(), m))
	}
}

func publisher(t testing.TB, js jetstream.JetStream) *outboxnats.Publisher {
	t.Helper()
	p, err := outboxnats.NewPublisher(js, outboxnats.PublisherConfig{})
	check(t, err)
	return p
}

// unsettled returns how many messages the consumer has still to get or to acknowledge.
func unsettled(t *testing.T, w *world) int {
	t.Helper()
	n, err := w.outstanding(t.Context(), "stock")
	check(t, err)
	return n
}

// outstanding counts the messages that the named consumers, or else all consumers, have not
// acknowledged. The consumers must read the whole stream.
//
// The server updates NumPending some time after it has confirmed a publish, so a test that relied
// on it could end early. The stream's last sequence has no such delay.
func (w *world) outstanding(ctx context.Context, names ...string) (n int, err error) {
	stream, err := w.js.Stream(ctx, "ORDERS")
	if err != nil {
		return 0, err
	}
	last, found := stream.CachedInfo().State.LastSeq, false
	list := stream.ListConsumers(ctx)
	for info := range list.Info() {
		if len(names) == 0 || slices.Contains(names, info.Name) {
			found = true
			undelivered := max(int(info.NumPending), int(last)-int(info.Delivered.Stream))
			n += undelivered + info.NumAckPending
		}
	}
	if list.Err() == nil && !found {
		return 0, jetstream.ErrConsumerNotFound
	}
	return n, list.Err()
}

// untilSettled waits until all but left messages of the consumer are acknowledged.
func (w *world) untilSettled(t *testing.T, left int) {
	t.Helper()
	eventually.Equal(t, "unsettled messages", func() int { return unsettled(t, w) }, left)
}

func event(key, body string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "order.placed", Version: 1, Source: "shop/orders",
		Topic: "orders.placed", Key: key, Payload: []byte(body), ContentType: "application/json",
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

// start runs a subscriber of an existing durable until the test ends, or Stop is called.
func (w *world) start(
	t *testing.T, c jetstream.Consumer, cfg outboxnats.SubscriberConfig, h handlerFunc,
) *orderedReplica {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if cfg.MaxRetryDelay == 0 {
		cfg.MinRetryDelay, cfg.MaxRetryDelay = 20*time.Millisecond, 100*time.Millisecond
	}
	info := c.CachedInfo()
	return startOrdered(t, w.js,
		outboxnats.OrderedConfig{Stream: info.Stream, Consumer: info.Config, Subscriber: cfg}, h)
}

// record is a list that handlers add to.
type record struct {
	mu    sync.Mutex
	items []string
}

func (r *record) add(s string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, s)
}

func (r *record) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.items...)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// answers subscribes to what is told to the broker about a message, by its number in the stream.
func (w *world) answers(t *testing.T, sequence int) *nats.Subscription {
	t.Helper()
	s, err := w.nc.SubscribeSync(fmt.Sprintf("$JS.ACK.ORDERS.stock.*.%d.>", sequence))
	w.subscribed(t, err)
	return s
}

// heartbeats waits until the broker was told n times that a message is in progress. That happens
// three times per AckWait.
func heartbeats(t *testing.T, answers *nats.Subscription, n int) {
	t.Helper()
	for n > 0 {
		answer, err := answers.NextMsg(eventually.Patience)
		check(t, err)
		if strings.HasPrefix(string(answer.Data), "+WPI") {
			n--
		}
	}
}

// inOrder fails unless the first event was handled again, after it had failed, before the second
// one was handled at all. More deliveries than that do no harm: a broker that hears nothing in time
// delivers again.
func inOrder(t *testing.T, calls []string) {
	t.Helper()
	if second := slices.Index(calls, "second"); second < 2 {
		t.Errorf("handled %q, want the first twice before the second", calls)
	}
}

// subscribed checks the error of a subscription, and waits until the server has the subscription.
// Until then, another connection's messages would not reach it.
func (w *world) subscribed(t *testing.T, err error) {
	t.Helper()
	check(t, err)
	check(t, w.nc.FlushTimeout(eventually.Patience))
}

//go:build unix && servers

package redis_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	topic    = conformance.Topic
	group    = "shop.stock"
	leaseKey = "{" + topic + "}:" + group
)

// inWorld runs a test in parallel on a new server, on which the topology has been set up.
func inWorld(t *testing.T, test func(*world), settings ...string) {
	t.Parallel()
	test(open(t, redisenv.Default(), settings...))
}

// world is a server, and a service whose consumer stock reads its own topic.
type world struct {
	*testing.T
	build     redisenv.Build
	server    *redisenv.Server
	admin     *redis.Client
	transport transport.Transport
	publisher outbox.Publisher
}

func open(t *testing.T, build redisenv.Build, settings ...string) *world {
	w := &world{T: t, build: build, server: redisenv.New(t, build, settings...)}
	w.admin = connect(t, w.server)
	w.use(w.server.URL(), outboxredis.TransportConfig{})
	return w
}

func connect(t *testing.T, server *redisenv.Server) *redis.Client {
	client := redis.NewClient(&redis.Options{
		Addr: server.Address(), Protocol: 2, ReadTimeout: eventually.Patience,
	})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func newTransport(t *testing.T, url string, c outboxredis.TransportConfig) transport.Transport {
	over := outboxredis.NewTransport(url, c)
	t.Cleanup(func() { check(t, over.Close()) })
	return over
}

// use replaces the world's transport and publisher.
func (w *world) use(url string, config outboxredis.TransportConfig) {
	w.Helper()
	w.useTransport(newTransport(w.T, url, config))
}

func (w *world) useTransport(over transport.Transport) {
	w.Helper()
	w.transport = over
	check(w.T, over.Ensure(w.Context(), topology(nil)))
	var err error
	w.publisher, err = over.Publisher(w.Context(), topology(nil))
	check(w.T, err)
}

func topology(handler inbox.Handler) transport.Topology {
	return transport.Topology{
		Service: "shop", Topics: []string{topic},
		Consumers: []transport.Consumer{{Name: "stock", Topics: []string{topic}, Handler: handler}},
	}
}

// do runs a command as the administrator.
func (w *world) do(args ...any) {
	w.Helper()
	check(w.T, w.admin.Do(w.Context(), args...).Err())
}

func event(payload string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "thing.happened", Version: 1, Source: "shop", Topic: topic, Key: "k",
		Payload: []byte(payload), ContentType: eventstore.ContentType, CreatedAt: time.Now(),
	}
}

func (w *world) publish(payloads ...string) {
	w.Helper()
	for _, payload := range payloads {
		check(w.T, w.publisher.Publish(w.Context(), event(payload)))
	}
}

func (w *world) entries() []redis.XMessage {
	w.Helper()
	entries, err := w.admin.XRange(w.Context(), topic, "-", "+").Result()
	check(w.T, err)
	return entries
}

func (w *world) payloads() (all []string) {
	for _, entry := range w.entries() {
		all = append(all, entry.Values["payload"].(string))
	}
	return all
}

// findings returns the results of Check, each on a line that starts with its severity.
func (w *world) findings() (text string) {
	w.Helper()
	findings, err := w.transport.Check(w.Context(), topology(new(replica)))
	check(w.T, err)
	for _, f := range findings {
		text += fmt.Sprintln(f.Severity, f)
	}
	return text
}

// replica is a subscriber whose handler records each event once, as an inbox would.
type replica struct {
	transport.Subscriber
	stop   func()
	before func(*outbox.Message) error // if set, it is called first

	mu       sync.Mutex
	messages []outbox.Message
	log      bytes.Buffer
}

func (r *replica) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if r.before != nil {
		if err := r.before(m); err != nil {
			return inbox.OutcomeFailed, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.messages, func(seen outbox.Message) bool { return seen.ID == m.ID }) {
		return inbox.OutcomeDuplicate, nil
	}
	r.messages = append(r.messages, *m)
	return inbox.OutcomeApplied, nil
}

func (r *replica) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

func (r *replica) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

func (r *replica) handled() (payloads []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.messages {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

// subscribe makes a replica that adopts the messages of other systems. It does not run yet.
func (w *world) subscribe() *replica {
	w.Helper()
	r := new(replica)
	t := topology(r)
	var err error
	r.Subscriber, err = w.transport.Subscriber(w.Context(), t, t.Consumers[0], subscribe.Config{
		MinRetryDelay: 10 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond,
		Logger: slog.New(slog.NewTextHandler(r, nil)),
		Adopt: func(m *outbox.Message) bool {
			m.Type, m.Version = "thing.adopted", 1
			return true
		},
	})
	check(w.T, err)
	return r
}

// start runs a replica until the test ends or it is stopped.
func (w *world) start(r *replica) *replica {
	r.stop = run(w.T, r.Subscriber)
	w.Cleanup(func() {
		if w.Failed() {
			w.Logf("a replica's log:\n%s", r.logged())
		}
	})
	return r
}

func run(t *testing.T, s transport.Subscriber) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// wantHandled waits until a replica has handled the payloads in order, and nothing is left.
func (w *world) wantHandled(r *replica, payloads ...string) {
	w.Helper()
	eventually.Equal(w.T, "the handled events", r.handled, payloads)
	w.wantLag(r, 0)
}

func (w *world) wantLag(r *replica, want int64) {
	w.Helper()
	eventually.Succeeds(w.T, func() error {
		lag, err := r.Lag(w.Context())
		if err == nil && lag != want {
			return fmt.Errorf("the lag is %d, want %d", lag, want)
		}
		return err
	})
}

func (w *world) wantLogged(r *replica, text string) {
	w.Helper()
	eventually.True(w.T, "the log has "+text,
		func() bool { return strings.Contains(r.logged(), text) })
}

func wantText(t *testing.T, got any, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(fmt.Sprint(got), text) {
			t.Errorf("%q is missing from\n%v", text, got)
		}
	}
}

func wantNoText(t *testing.T, got any, unwanted string) {
	t.Helper()
	if strings.Contains(fmt.Sprint(got), unwanted) {
		t.Errorf("%q is in\n%v", unwanted, got)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

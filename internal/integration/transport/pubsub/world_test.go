//go:build servers

// Package pubsub_test tests runtime/publish/pubsub against doubles on loopback, without
// credentials.
package pubsub_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/pubsub/v2"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testenv/waiting"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestMain(m *testing.M) { waiting.Main(m) }

const (
	topic            = conformance.Topic
	topicName        = "projects/test/topics/" + topic
	subscriptionName = "projects/test/subscriptions/shop.stock~" + topic

	// secret stands for personal data in the server's error messages.
	secret = "hunter2"
)

// world is a project in which the service shop publishes to a topic that its consumer stock reads.
type world struct {
	*testing.T
	server    *pubsubenv.Server // nil for Google's emulator
	address   string
	options   []grpc.DialOption // of every client
	client    *pubsub.Client
	config    outboxpubsub.TransportConfig
	publisher outbox.BatchPublisher
}

// openEmpty returns a world without topics, and makes the test parallel.
func openEmpty(t *testing.T) *world {
	t.Parallel()
	return serve(t, pubsubenv.Config{})
}

// open is like openEmpty, but creates the topic and the subscription.
func open(t *testing.T) *world { return openEmpty(t).ensure() }

func serve(t *testing.T, config pubsubenv.Config) *world {
	server, err := pubsubenv.Start(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	w := connect(t, server.Address())
	w.server = server
	return w
}

func connect(t *testing.T, address string, options ...grpc.DialOption) *world {
	return &world{
		T: t, address: address, options: options, client: pubsubenv.Client(t, address, options...),
		// No deadline ends by chance, however long the process stalls.
		config: outboxpubsub.TransportConfig{
			AckDeadline: eventually.Patience, StopWait: eventually.Patience,
		},
	}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) transport() transport.Transport {
	return outboxpubsub.NewTransport(w.client, w.config)
}

func topology(h inbox.Handler) transport.Topology {
	return transport.Topology{
		Service: "shop", Topics: []string{topic},
		Consumers: []transport.Consumer{{Name: "stock", Topics: []string{topic}, Handler: h}},
	}
}

func (w *world) ensure() *world {
	w.Helper()
	w.must(w.transport().Ensure(w.Context(), topology(nil)))
	w.publisher = w.newPublisher()
	return w
}

func (w *world) newPublisher() outbox.BatchPublisher {
	p, err := w.transport().Publisher(w.Context(), topology(nil))
	w.must(err)
	return p.(outbox.BatchPublisher)
}

// provision creates the topic and a safe subscription as another tool would, after a change.
func (w *world) provision(change func(*pubsubpb.Subscription)) *world {
	w.Helper()
	for _, name := range []string{topicName, topicName + ".other"} {
		_, err := w.client.TopicAdminClient.CreateTopic(w.Context(), &pubsubpb.Topic{Name: name})
		w.must(err)
	}
	s := &pubsubpb.Subscription{
		Name: subscriptionName, Topic: topicName, EnableMessageOrdering: true,
		AckDeadlineSeconds: 600, ExpirationPolicy: &pubsubpb.ExpirationPolicy{},
	}
	change(s)
	_, err := w.client.SubscriptionAdminClient.CreateSubscription(w.Context(), s)
	w.must(err)
	w.publisher = w.newPublisher()
	return w
}

// refuse answers the methods that match a pattern with an error.
func (w *world) refuse(methods string, code codes.Code, message string) {
	pattern := regexp.MustCompile("^(" + methods + ")$")
	w.server.Intercept(func(method string, _ any) (any, error) {
		if pattern.MatchString(method) {
			return nil, status.Error(code, message)
		}
		return nil, nil
	})
}

func event(key string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "thing.happened", Version: 1, Source: "shop", Topic: topic, Key: key,
		Payload: []byte("{}"), ContentType: eventstore.ContentType, CreatedAt: time.Now(),
	}
}

// publish publishes events one after the other, and returns them.
func (w *world) publish(events ...*outbox.Message) []*outbox.Message {
	w.Helper()
	for _, m := range events {
		w.must(w.publisher.Publish(w.Context(), m))
	}
	return events
}

// sendRaw publishes a message as another system would.
func (w *world) sendRaw(m *pubsubpb.PubsubMessage) error {
	name := "projects/test/topics/" + cmp.Or(w.config.Topics[topic], topic)
	_, err := w.client.TopicAdminClient.Publish(w.Context(),
		&pubsubpb.PublishRequest{Topic: name, Messages: []*pubsubpb.PubsubMessage{m}})
	return err
}

// pullRaw returns the messages that are ready, as another system would see them.
func (w *world) pullRaw() []*pubsubpb.ReceivedMessage {
	w.Helper()
	response, err := w.client.SubscriptionAdminClient.Pull(w.Context(),
		&pubsubpb.PullRequest{Subscription: subscriptionName, MaxMessages: 1000})
	w.must(err)
	return response.ReceivedMessages
}

func (w *world) awaitBacklog(want int) {
	w.Helper()
	eventually.Equal(w, "the backlog", w.backlog, want)
}

func (w *world) backlog() int { return w.server.Backlog(subscriptionName) }

// reader is a handler that reports the messages for which its function succeeds.
type reader struct {
	handle  func(*outbox.Message) error // may be nil
	formats []inbox.Format
	handled chan *outbox.Message
}

func (r reader) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	if r.handle != nil {
		if err := r.handle(m); err != nil {
			return inbox.OutcomeFailed, err
		}
	}
	r.handled <- m
	return inbox.OutcomeApplied, nil
}

func (reader) Upkeep(context.Context) error { return nil }
func (r reader) Config() inbox.Config       { return inbox.Config{Formats: r.formats} }

// replica is a running subscriber.
type replica struct {
	transport.Subscriber
	*servicetest.Task
	handled chan *outbox.Message
}

func (w *world) subscribe(r reader) replica {
	r.handled = make(chan *outbox.Message, 10_000)
	t := topology(r)
	s, err := w.transport().Subscriber(w.Context(), t, t.Consumers[0], subscribe.Config{
		Logger: slog.New(slog.NewTextHandler(w.Output(), nil)), MaxHeldBytes: 1 << 20,
		MinRetryDelay: 10 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond,
	})
	w.must(err)
	return replica{s, servicetest.Launch(w, s.Run), r.handled}
}

func (w *world) next(r replica) *outbox.Message {
	w.Helper()
	return eventually.Receive(w, "a handled message", r.handled)
}

// expect checks the next deliveries.
func (w *world) expect(r replica, want ...*outbox.Message) {
	w.Helper()
	for i, m := range want {
		if got := w.next(r); got.ID != m.ID {
			w.Fatalf("delivery %d: got %s, want %s", i, got.ID, m.ID)
		}
	}
}

// expectError checks an error's kind and text, and that it keeps the secret.
func (w *world) expectError(err, kind error, text string) {
	w.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), text) ||
		strings.Contains(err.Error(), secret) {
		w.Errorf("got %v, want an error of kind %v with %q and no secret", err, kind, text)
	}
}

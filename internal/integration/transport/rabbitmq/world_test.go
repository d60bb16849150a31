//go:build unix && servers

// Package rabbitmq_test tests runtime/publish/rabbitmq on RabbitMQ 3 and 4.
package rabbitmq_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const topic = conformance.Topic

// TestServersRabbitMQ starts one server. Each test has its own virtual host.
func TestServersRabbitMQ(t *testing.T) {
	files := newSecretFiles(t)
	t.Run(string(rabbitmqenv.Default()), func(t *testing.T) {
		t.Parallel()
		node := rabbitmqenv.New(t, rabbitmqenv.Default())
		// These affect the whole node, so they run first and alone.
		t.Run("ConfirmedMessagesSurviveAKill", func(t *testing.T) { testKill(open(t, node)) })
		t.Run("AlarmStopsOnlyPublishers", func(t *testing.T) { testAlarm(open(t, node)) })
		t.Run("TimeoutKeepsOrder", func(t *testing.T) { testConsumerTimeout(open(t, node)) })
		t.Run("Publisher", func(t *testing.T) { testPublisherConformance(t, node) })
		t.Run("Subscriber", func(t *testing.T) { testSubscriberConformance(t, node) })
		t.Run("RotatedSecretsAreUsed", func(t *testing.T) {
			t.Parallel()
			testRotation(open(t, node), files)
		})
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(open(t, node))
			})
		}
	})
}

var tests = map[string]func(*world){
	"UnroutableMessagesStayPending":         testUnroutable,
	"FullQueueKeepsConfirmedMessages":       testFullQueue,
	"RefusedMessageSparesItsNeighbours":     testRefusedMessage,
	"SilentConnectionEndsWithTheContext":    testSilentConnection,
	"ErrorsOmitPasswords":                   testPasswords,
	"RestrictedUserPublishesAndConsumes":    testRestrictedUser,
	"ManyHandoversKeepMessagesAndOrder":     testManyHandovers,
	"StandbyWaitsForRunningHandlers":        testStandbyWaits,
	"OtherKeysPassUntilTheWindowIsFull":     testNearlyFullWindow,
	"CheckDoesNotRecreateADeletedQueue":     testQueueDeletedDuringItsCheck,
	"CheckComparesEachArgument":             testEachArgumentIsCompared,
	"DeletedQueueEndsRun":                   testDeletedQueue,
	"ForeignMessagesAreIdentifiedByTheirID": testForeignIDs,
	"UnsafeTopologyIsRefused":               testUnsafeTopology,
	"VerifyReportsPoliciesAndBindings":      testVerify,
	"FailingKeyWaitsInTheDatabase":          testFailingKeyWaits,
	"TransportConformance":                  testTransportConformance,
	"TransportNeedsOnlyLeastPrivileges":     testProvisionedTopology,
	"QueueReadElsewhereGetsOnlyAdvice":      testQueueReadElsewhere,
	"TransportWaitsForAnExternalExchange":   testExternalExchange,
	"DirectExchangeNeedsRoutingKeys":        testDirectExchange,
	"AlternateExchangeIsAcceptedAndChecked": testAlternateExchange,
	"QueueOnOneNodeIsReported":              testQueueOnOneNode,
	"StandbyReplacesAnImpairedReplica":      testImpairedReplica,
	"CleanStopLosesNoAcknowledgement":       testCleanStop,
	"DeliveryLimitPausesInsteadOfLosing":    testDeliveryLimit,
	"ClientsLeaveANodeWithoutProgress":      testStalledNode,
	"LargeBacklogArrivesIntact":             testLargeBacklog,
}

// world is a virtual host with a topic and a queue. Clients connect through a proxy.
type world struct {
	*testing.T
	node      *rabbitmqenv.Server
	vhost     string
	proxy     *tcpproxy.Proxy
	server    outboxrabbitmq.Server
	queue     queue
	publisher transporttest.ClosingPublisher
}

func open(t *testing.T, node *rabbitmqenv.Server) *world {
	w := &world{
		T: t, node: node, vhost: rand.Text(), proxy: tcpproxy.New(t, node.Address()),
		queue: queue{Name: "witness", Topics: []string{topic}},
	}
	w.put("vhosts/"+w.vhost, "{}")
	w.server = w.at(w.proxy.Address())
	w.must(w.ensureQueue(w.queue))
	w.publisher = w.newPublisher(w.server)
	return w
}

func (w *world) at(address string) outboxrabbitmq.Server {
	return outboxrabbitmq.Server{
		URLs: []string{rabbitmqenv.URL(address) + w.vhost}, ManagementURL: w.node.ManagementURL(),
	}
}

// queue describes a consumer's queue.
type queue struct {
	Name      string
	Topics    []string
	Arguments amqp.Table
}

func (q queue) group() transporttest.Group {
	return transporttest.Group{Name: q.Name, Topics: q.Topics}
}

// subscription has the settings of a subscriber.
type subscription struct {
	MaxHold    time.Duration
	Subscriber subscribe.Config
}

// subscriber returns a subscriber to the queue, which does not run yet.
func (q queue) subscriber(
	server outboxrabbitmq.Server, h inbox.Handler, config subscription,
) (transporttest.QueueSubscriber, error) {
	over := outboxrabbitmq.NewTransport(server,
		outboxrabbitmq.TransportConfig{Arguments: q.Arguments, MaxHold: config.MaxHold})
	return q.group().SubscribeToQueue(over, h, config.Subscriber)
}

// ensureQueue creates a queue, its topics and its bindings if they are missing.
func (w *world) ensureQueue(q queue) error {
	config := outboxrabbitmq.TransportConfig{Arguments: q.Arguments}
	return q.group().Ensure(w.Context(), outboxrabbitmq.NewTransport(w.server, config))
}

// ensureTopic creates a topic's exchange if it is missing.
func (w *world) ensureTopic(name string) error {
	return transporttest.EnsureTopics(w.Context(), w.transport(), name)
}

func openPublisher(server outboxrabbitmq.Server) (transporttest.ClosingPublisher, error) {
	return transporttest.OpenClosingPublisher(
		outboxrabbitmq.NewTransport(server, outboxrabbitmq.TransportConfig{}))
}

func (w *world) newPublisher(server outboxrabbitmq.Server) transporttest.ClosingPublisher {
	p, err := openPublisher(server)
	w.must(err)
	w.Cleanup(p.Close)
	return p
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// expectError checks an error's text and, unless it is nil, its kind.
func (w *world) expectError(err, kind error, text string) {
	w.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		w.Fatalf("got %v, want an error of kind %v with %q", err, kind, text)
	}
}

func (w *world) put(path, body string) {
	w.Helper()
	_, err := w.node.API(w.Context(), "PUT", path, body)
	w.must(err)
}

// channel returns a channel of another system.
func (w *world) channel() *amqp.Channel {
	conn, err := amqp.Dial(w.at(w.node.Address()).URLs[0])
	w.must(err)
	w.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	w.must(err)
	w.must(ch.Confirm(false))
	return ch
}

func (w *world) publishRaw(p amqp.Publishing) error {
	confirm, err := w.channel().PublishWithDeferredConfirm(topic, "", true, false, p)
	if err == nil && !confirm.Wait() {
		err = errors.New("not confirmed")
	}
	return err
}

func event(key, payload string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "thing.happened", Version: 1, Topic: topic,
		Key: key, Payload: []byte(payload),
	}
}

func events(n int, key string) (batch []*outbox.Message) {
	for range n {
		batch = append(batch, event(key, "{}"))
	}
	return batch
}

func (w *world) publish(batch ...*outbox.Message) {
	w.Helper()
	w.must(errors.Join(w.publisher.PublishBatch(w.Context(), batch)...))
}

type handler func(context.Context, *outbox.Message) error

func (h handler) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeApplied, h(ctx, m)
}

// replica is a running subscriber.
type replica struct {
	transporttest.QueueSubscriber
	handled chan *outbox.Message
	stop    func()
	wait    func() error
}

// subscribe starts a replica, whose handler may be nil.
func (w *world) subscribe(config subscription, h handler) replica {
	config.Subscriber.Logger = slog.New(slog.DiscardHandler)
	handled := make(chan *outbox.Message, 10_000)
	s, err := w.queue.subscriber(w.server,
		handler(func(ctx context.Context, m *outbox.Message) (err error) {
			if h != nil {
				err = h(ctx, m)
			}
			if err == nil {
				handled <- m
			}
			return err
		}), config)
	w.must(err)
	task := servicetest.Launch(w, s.Run)
	return replica{s, handled, task.Cancel, task.Wait}
}

func (w *world) consume() replica { return w.subscribe(subscription{}, nil) }

func (w *world) next(r replica) *outbox.Message {
	w.Helper()
	return eventually.Receive(w, "a handled message", r.handled)
}

// expect checks the order of first deliveries.
func (w *world) expect(r replica, want ...*outbox.Message) {
	w.Helper()
	for seen := map[outbox.ID]bool{}; len(seen) < len(want); {
		got := w.next(r).ID
		if !seen[got] && got != want[len(seen)].ID {
			w.Fatalf("message %d: got %s, want %s", len(seen), got, want[len(seen)].ID)
		}
		seen[got] = true
	}
}

// publishAfterOutage retries m, and checks that no failure would cost an attempt.
func (w *world) publishAfterOutage(m *outbox.Message) {
	w.Helper()
	eventually.True(w, "a publish succeeds", func() bool {
		err := w.publisher.Publish(w.Context(), m)
		if err != nil {
			w.expectError(err, outbox.ErrUnreachable, "")
		}
		return err == nil
	})
}

//go:build unix && servers

// Package sqs_test tests runtime/publish/sqs against moto, on loopback with dummy credentials.
package sqs_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const topic = conformance.Topic

// TestServersSQS starts one emulator. Each test has its own account.
func TestServersSQS(t *testing.T) {
	moto := motoenv.New(t)
	run := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	run("Subscriber", func(t *testing.T) { testSubscriberConformance(t, moto) })
	for _, via := range []route{direct, viaSNS} {
		run(string(via)+"Publisher", func(t *testing.T) { testPublisherConformance(t, moto, via) })
		for name, test := range publisherTests {
			run(string(via)+name, func(t *testing.T) { test(open(t, moto, via)) })
		}
	}
	for name, test := range tests {
		run(name, func(t *testing.T) { test(open(t, moto, viaSNS)) })
	}
}

var publisherTests = map[string]func(*world){
	"MessagesStayWithinAWSLimits":           testLimits,
	"DeduplicationIDsAreStableAndDistinct":  testDeduplicationIDs,
	"RefusedRequestSparesItsNeighbours":     testRefusedRequest,
	"EntriesFailSeparately":                 testFailedEntries,
	"OutagesCostNoAttemptsAndLeakNoSecrets": testOutages,
}

var tests = map[string]func(*world){
	"TopicWithoutSubscriptionStaysPending":  testNoSubscription,
	"KnownVersionReachesALockedGroup":       testLateVersion,
	"FailingKeyReturnsBeforeTheDeadline":    testMaxHold,
	"DeliveriesNeedNotBeRaw":                testEnvelope,
	"ForeignGroupsAreKeys":                  testForeignGroup,
	"ExternalTopicsAreNeverGuessed":         testExternalTopics,
	"StandardQueueCarriesEventsWithoutKeys": testStandardQueue,
	"OldMessagesAreReported":                testOldMessage,
	"DeletedQueueEndsRun":                   testDeletedQueue,
	"NewTopicExtendsTheQueuesPolicy":        testNewTopic,
	"UnsafeQueuesAreReported":               testUnsafeQueues,
	"UnsafeSubscriptionsAreReported":        testUnsafeSubscriptions,
	"FailingKeyWaitsInTheDatabase":          testFailingKeyWaits,
	"TransportConformance":                  testTransportConformance,
	"TransportNeedsOnlyLeastPrivileges":     testProvisionedTopology,
	"QueueReadElsewhereGetsOnlyAdvice":      testQueueReadElsewhere,
	"TransportWorksWithoutSNS":              testTransportWithoutSNS,
	"UncertainPolicyGetsAGrant":             testUncertainPolicy,
	"ThrottledLookupDoesNotStopPublishing":  testThrottledLookup,
	"ProducerNeedsNoRouteToSQS":             testSilentSQS,
	"RedrivePolicyIsNotExhausted":           testLateRedrive,
}

type route string

const direct, viaSNS route = "SQS", "SNS"

// world is an account with a topic and a queue.
type world struct {
	*testing.T
	moto      *motoenv.Account
	via       route
	proxy     *tcpproxy.Proxy
	account   outboxsqs.Account
	queue     transporttest.Group
	publisher transporttest.Publisher // connects through the proxy
}

func open(t *testing.T, moto *motoenv.Server, via route) *world {
	w := &world{T: t, moto: moto.NewAccount(t), via: via}
	w.proxy, w.account = tcpproxy.New(t, w.moto.Address), w.at(w.moto.Address)
	w.ensure(topic, topic)
	var err error
	w.publisher, err = transporttest.OpenPublisher(w.transport())
	w.must(err)
	return w
}

// ensure creates a queue and makes it the current one.
func (w *world) ensure(name string, topics ...string) {
	w.Helper()
	w.queue = transporttest.Group{Name: outboxsqs.Name(name), Topics: topics}
	w.must(w.ensureQueue(w.account))
}

// ensureQueue creates the current queue, its topics and its subscriptions if they are missing.
func (w *world) ensureQueue(account outboxsqs.Account) error {
	return w.queue.Ensure(w.Context(), w.transportToQueue(account, outboxsqs.SubscriberConfig{}))
}

// transportToQueue returns a transport whose consumer reads the current queue.
func (w *world) transportToQueue(
	account outboxsqs.Account, config outboxsqs.SubscriberConfig,
) *outboxsqs.Transport {
	return outboxsqs.NewTransport(account, outboxsqs.TransportConfig{
		Queues: map[string]string{w.queue.Name: w.queue.Name}, Subscriber: config,
	})
}

// subscription has the settings of a subscriber.
type subscription struct {
	VisibilityTimeout, MaxHold time.Duration
	Subscriber                 subscribe.Config
}

// subscriber returns a subscriber to the current queue, which does not run yet.
func (w *world) subscriber(
	account outboxsqs.Account, h inbox.Handler, config subscription,
) (transporttest.QueueSubscriber, error) {
	over := w.transportToQueue(account, outboxsqs.SubscriberConfig{
		VisibilityTimeout: cmp.Or(config.VisibilityTimeout, 30*time.Second),
		MaxHold:           config.MaxHold, WaitTime: time.Second,
	})
	return w.queue.SubscribeToQueue(over, h, config.Subscriber)
}

func (w *world) at(address string) outboxsqs.Account {
	config := aws.Config{
		Region: motoenv.Region, BaseEndpoint: aws.String("http://" + address), RetryMaxAttempts: 1,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
		}),
	}
	a := outboxsqs.Account{SQS: sqs.NewFromConfig(config)}
	if w.via == viaSNS {
		a.SNS = sns.NewFromConfig(config)
		a.Destination = func(t string) string { return w.moto.TopicPrefix + outboxsqs.Name(t) }
	}
	return a
}

func (w *world) queueURL() *string {
	out, err := w.account.SQS.GetQueueUrl(w.Context(),
		&sqs.GetQueueUrlInput{QueueName: &w.queue.Name})
	w.must(err)
	return out.QueueUrl
}

func (w *world) attribute(name string) string {
	out, err := w.account.SQS.GetQueueAttributes(w.Context(), &sqs.GetQueueAttributesInput{
		QueueUrl: w.queueURL(), AttributeNames: []sqstypes.QueueAttributeName{"All"},
	})
	w.must(err)
	return out.Attributes[name]
}

func (w *world) setAttribute(name, value string) {
	attributes := map[string]string{"Policy": w.attribute("Policy")} // or moto would remove it
	attributes[name] = value
	_, err := w.account.SQS.SetQueueAttributes(w.Context(),
		&sqs.SetQueueAttributesInput{QueueUrl: w.queueURL(), Attributes: attributes})
	w.must(err)
}

// subscribeQueue subscribes the current queue as another tool would.
func (w *world) subscribeQueue(attributes map[string]string) {
	_, err := w.account.SNS.Subscribe(w.Context(), &sns.SubscribeInput{
		TopicArn: aws.String(w.account.Destination(topic)), Protocol: aws.String("sqs"),
		Endpoint: aws.String(w.attribute("QueueArn")), Attributes: attributes,
	})
	w.must(err)
}

func (w *world) sendRaw(group, body string) error {
	_, err := w.account.SQS.SendMessage(w.Context(), &sqs.SendMessageInput{
		QueueUrl: w.queueURL(), MessageBody: &body,
		MessageGroupId: &group, MessageDeduplicationId: aws.String(rand.Text()),
	})
	return err
}

// replica is a running subscriber.
type replica struct {
	transporttest.QueueSubscriber
	handled chan *outbox.Message
	wait    func() error
}

// subscribe starts a replica, whose handler may be nil.
func (w *world) subscribe(config subscription, h handler) replica {
	config.Subscriber.Logger = cmp.Or(config.Subscriber.Logger, slog.New(slog.DiscardHandler))
	handled := make(chan *outbox.Message, 10_000)
	s, err := w.subscriber(w.account,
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
	return replica{s, handled, servicetest.Launch(w, s.Run).Wait}
}

func (w *world) consume() replica { return w.subscribe(subscription{}, nil) }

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

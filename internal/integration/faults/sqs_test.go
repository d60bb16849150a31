//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func init() {
	dialers["sqs"] = func(url string) (client, error) {
		address, prefix, _ := strings.Cut(strings.TrimPrefix(url, "sqs://"), "/")
		return sqsClient{awsAccount(address, prefix)}, nil
	}
}

func TestServersFaultsOnSQS(t *testing.T) {
	t.Parallel()
	b := sqsBroker{Account: motoenv.New(t).NewAccount(t)}
	for _, name := range []string{durable, "audit"} {
		must(t, sqsQueue(name).Ensure(t.Context(), b.direct().transport()))
	}
	runWithReplicas(t, func(w *world) broker {
		b.finishAudit = b.startAudit(w)
		return b
	})
}

// sqsBroker is an emulated SNS topic with two queues.
type sqsBroker struct {
	*motoenv.Account
	finishAudit func() []message
}

func (b sqsBroker) direct() sqsClient { return sqsClient{awsAccount(b.Address, b.TopicPrefix)} }

func (b sqsBroker) address(w *world, process string) string {
	_, address := w.through(process+" to the broker", b.Address)
	return "sqs://" + address + "/" + b.TopicPrefix
}

func (b sqsBroker) faults(w *world) []fault {
	fail := func(status int, code string) fault {
		return fault{"answer " + code, 1, func(random *rand.Rand) string {
			d := breather(random)
			b.Intercept(motoenv.Fail(status, code, ""))
			pause(w.Context(), d)
			b.Intercept(nil)
			return fmt.Sprint("for ", d)
		}}
	}
	return []fault{fail(503, "ServiceUnavailable"), fail(403, "ExpiredToken")}
}

func (b sqsBroker) lag(queue string) (int64, error) {
	s, err := b.direct().open(queue, nil, subscribe.Config{})
	if err != nil {
		return 0, err
	}
	return s.Lag(context.Background())
}

func (b sqsBroker) count(w *world, queue string) int {
	n, err := b.lag(queue)
	must(w.T, err)
	return int(n)
}

func (b sqsBroker) unsettled(w *world) int { return b.count(w, durable) }
func (b sqsBroker) state() string          { return fmt.Sprint(b.lag(durable)) }

func (b sqsBroker) messages(*world) []message { return b.finishAudit() }

// startAudit reads during the run, because moto slows down as a queue grows.
func (b sqsBroker) startAudit(w *world) func() []message {
	var a auditor
	s, err := b.direct().open("audit", &a, subscribe.Config{Logger: slog.New(slog.DiscardHandler)})
	must(w.T, err)
	return a.start(w, s, func() int {
		pause(w.Context(), 200*time.Millisecond) // moto serves one request at a time
		return b.count(w, "audit")
	})
}

func awsAccount(address, topicPrefix string) outboxsqs.Account {
	config := aws.Config{
		Region: motoenv.Region, BaseEndpoint: aws.String("http://" + address), RetryMaxAttempts: 1,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
		}),
	}
	return outboxsqs.Account{
		SQS: sqs.NewFromConfig(config), SNS: sns.NewFromConfig(config),
		Destination: func(topic string) string { return topicPrefix + outboxsqs.Name(topic) },
	}
}

type sqsClient struct{ account outboxsqs.Account }

func (sqsClient) Close() {}

func (c sqsClient) transport() *outboxsqs.Transport {
	return outboxsqs.NewTransport(c.account, outboxsqs.TransportConfig{
		Subscriber: outboxsqs.SubscriberConfig{
			VisibilityTimeout: 3 * time.Second, WaitTime: time.Second,
		},
	})
}

func sqsQueue(name string) transporttest.Group {
	return transporttest.Group{Name: name, Topics: []string{"things"}}
}

func (c sqsClient) publisher() (outbox.BatchPublisher, error) {
	return transporttest.OpenPublisher(c.transport())
}

func (c sqsClient) subscriber(
	_ context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	return c.open(durable, h, config)
}

func (c sqsClient) open(
	queue string, h inbox.Handler, config subscribe.Config,
) (transporttest.Subscriber, error) {
	return sqsQueue(queue).Subscribe(c.transport(), h, config)
}

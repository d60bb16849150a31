//go:build unix && servers

package checks_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// brokers has a row for each directory of runtime/publish, except local.
var brokers = map[string]func(*testing.T) broker{
	"kafka": startKafka, "nats": startNATS, "pubsub": startPubSub, "rabbitmq": startRabbitMQ,
	"redis": startRedis, "sqs": startSQS, "webhook": startReceiver,
}

// description has a line for each object of a broker.
type description []string

func (d *description) add(t *testing.T, values ...any) {
	line, err := json.Marshal(values)
	check(t, err)
	*d = append(*d, string(line))
}

func (d description) String() string {
	return strings.Join(slices.Sorted(slices.Values(d)), "\n")
}

func startKafka(t *testing.T) broker {
	options := []kgo.Opt{kgo.SeedBrokers(kafkaenv.New(t).Addresses()...)}
	open := func() transport.Transport {
		return outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 2})
	}
	return broker{open, func() string {
		admin, err := kadm.NewOptClient(options...) // which has cached nothing
		check(t, err)
		defer admin.Close()
		var d description
		starts, err := admin.ListStartOffsets(t.Context())
		check(t, err)
		ends, err := admin.ListEndOffsets(t.Context())
		check(t, err)
		groups, err := admin.ListGroups(t.Context())
		check(t, err)
		d.add(t, starts.Offsets(), ends.Offsets(), groups)
		return d.String()
	}}
}

func startNATS(t *testing.T) broker {
	conn, err := nats.Connect(natsenv.New(t).URL(), nats.Timeout(eventually.Patience))
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	open := func() transport.Transport {
		return outboxnats.NewTransport(js, outboxnats.TransportConfig{})
	}
	return broker{open, func() string {
		var d description
		streams := js.ListStreams(t.Context())
		for info := range streams.Info() {
			d.add(t, info.Config, info.State)
			stream, err := js.Stream(t.Context(), info.Config.Name)
			check(t, err)
			for durable := range stream.ListConsumers(t.Context()).Info() {
				d.add(t, durable.Config, durable.Delivered)
			}
		}
		check(t, streams.Err())
		return d.String()
	}}
}

func startPubSub(t *testing.T) broker {
	const project = "projects/" + pubsubenv.Project
	server := pubsubenv.New(t)
	client := pubsubenv.Client(t, server.Address())
	open := func() transport.Transport {
		return outboxpubsub.NewTransport(client, outboxpubsub.TransportConfig{})
	}
	return broker{open, func() string {
		var d description
		for topic, err := range client.TopicAdminClient.ListTopics(t.Context(),
			&pubsubpb.ListTopicsRequest{Project: project}).All() {
			check(t, err)
			d.add(t, topic)
		}
		for subscription, err := range client.SubscriptionAdminClient.ListSubscriptions(t.Context(),
			&pubsubpb.ListSubscriptionsRequest{Project: project}).All() {
			check(t, err)
			d.add(t, subscription, server.Backlog(subscription.Name))
		}
		return d.String()
	}}
}

func startRabbitMQ(t *testing.T) broker {
	node := rabbitmqenv.New(t, rabbitmqenv.Default())
	open := func() transport.Transport {
		return outboxrabbitmq.NewTransport(outboxrabbitmq.Server{
			URLs: []string{rabbitmqenv.URL(node.Address())}, ManagementURL: node.ManagementURL(),
		}, outboxrabbitmq.TransportConfig{})
	}
	return broker{open, func() string {
		var d description
		for _, kind := range []string{"exchanges", "bindings", "queues"} {
			var objects []struct {
				Name, Source, Destination string
				Arguments                 map[string]any
			}
			text, err := node.API(t.Context(), "GET", kind, "")
			check(t, err)
			check(t, json.Unmarshal(text, &objects))
			for _, object := range objects {
				var messages int
				if kind == "queues" {
					messages, err = node.Messages(t.Context(), "/", object.Name)
					check(t, err)
				}
				d.add(t, kind, object, messages)
			}
		}
		return d.String()
	}}
}

func startRedis(t *testing.T) broker {
	server := redisenv.New(t, redisenv.Default())
	admin := redis.NewClient(
		&redis.Options{Addr: server.Address(), ReadTimeout: eventually.Patience})
	t.Cleanup(func() { _ = admin.Close() })

	// Each process has another retention, which it would record if it trimmed.
	var retention time.Duration
	open := func() transport.Transport {
		retention += time.Hour
		return outboxredis.NewTransport(server.URL(),
			outboxredis.TransportConfig{Retention: retention})
	}
	return broker{open, func() string {
		var d description
		keys, err := admin.Keys(t.Context(), "*").Result()
		check(t, err)
		for _, key := range keys {
			value, err := admin.Dump(t.Context(), key).Bytes() // with a stream's groups
			check(t, err)
			d.add(t, key, value)
		}
		return d.String()
	}}
}

func startSQS(t *testing.T) broker {
	moto := motoenv.New(t).NewAccount(t)
	credentials := func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
	}
	config := aws.Config{
		Region: motoenv.Region, Credentials: aws.CredentialsProviderFunc(credentials),
		BaseEndpoint: aws.String("http://" + moto.Address),
	}
	account := outboxsqs.Account{
		SQS: sqs.NewFromConfig(config), SNS: sns.NewFromConfig(config),
		Destination: func(topic string) string { return moto.TopicPrefix + outboxsqs.Name(topic) },
	}
	open := func() transport.Transport {
		return outboxsqs.NewTransport(account, outboxsqs.TransportConfig{})
	}
	return broker{open, func() string {
		var d description
		topics, err := account.SNS.ListTopics(t.Context(), nil)
		check(t, err)
		subscriptions, err := account.SNS.ListSubscriptions(t.Context(), nil)
		check(t, err)
		d.add(t, topics.Topics, subscriptions.Subscriptions)

		queues, err := account.SQS.ListQueues(t.Context(), nil)
		check(t, err)
		for _, url := range queues.QueueUrls {
			queue, err := account.SQS.GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{
				QueueUrl: &url, AttributeNames: []types.QueueAttributeName{"All"},
			})
			check(t, err)
			d.add(t, queue.Attributes) // which count the messages
		}
		return d.String()
	}}
}

func startReceiver(t *testing.T) broker {
	var posts atomic.Int64
	count := func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			posts.Add(1)
		}
	}
	receiver := httptest.NewServer(http.HandlerFunc(count))
	t.Cleanup(receiver.Close)
	open := func() transport.Transport {
		return outboxwebhook.NewTransport(outboxwebhook.TransportConfig{
			URL: receiver.URL, Secrets: []string{"whsec_" + strings.Repeat("test", 8)},
			Listen: "127.0.0.1:0",
		})
	}
	return broker{open, func() string { return fmt.Sprint(posts.Load(), " events") }}
}

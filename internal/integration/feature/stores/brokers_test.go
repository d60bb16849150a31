//go:build unix && servers

package stores_test

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestServersConsumersPassAnUnavailableStore(t *testing.T) {
	t.Parallel()
	rabbit := rabbitmqenv.New(t, rabbitmqenv.Default())
	testCarriers(t, map[string]carrier{
		"RabbitMQ": {connect: useRabbitMQ(rabbit), waiting: 1900},
		"Redis":    {connect: useRedis, waiting: 1900},
		"SQS":      {connect: useSQS(motoenv.New(t)), waiting: 100}, // the emulator is slow
		"PubSub":   {connect: usePubSub, waiting: 1900},
	})
}

func useRabbitMQ(node *rabbitmqenv.Server) func(*world) func(*service.Config) {
	return func(w *world) func(*service.Config) {
		vhost := rand.Text()
		_, err := node.API(w.Context(), "PUT", "vhosts/"+vhost, "{}")
		w.must(err)
		return func(c *service.Config) {
			c.Transport = outboxrabbitmq.NewTransport(outboxrabbitmq.Server{
				URLs:          []string{rabbitmqenv.URL(node.Address()) + vhost},
				ManagementURL: node.ManagementURL(),
			}, outboxrabbitmq.TransportConfig{})
		}
	}
}

func useRedis(w *world) func(*service.Config) {
	url := redisenv.New(w.T, redisenv.Default()).URL()
	return func(c *service.Config) {
		c.Transport = outboxredis.NewTransport(url, outboxredis.TransportConfig{})
	}
}

func useSQS(moto *motoenv.Server) func(*world) func(*service.Config) {
	credentials := func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: "dummy", SecretAccessKey: "dummy"}, nil
	}
	return func(w *world) func(*service.Config) {
		account := outboxsqs.Account{SQS: sqs.NewFromConfig(aws.Config{
			Region: motoenv.Region, Credentials: aws.CredentialsProviderFunc(credentials),
			BaseEndpoint: aws.String("http://" + moto.NewAccount(w.T).Address),
		})}
		return func(c *service.Config) {
			c.Transport = outboxsqs.NewTransport(account, outboxsqs.TransportConfig{
				Subscriber: outboxsqs.SubscriberConfig{WaitTime: time.Second},
			})
		}
	}
}

func usePubSub(w *world) func(*service.Config) {
	client := pubsubenv.Client(w.T, pubsubenv.New(w.T).Address())
	return func(c *service.Config) {
		c.Transport = outboxpubsub.NewTransport(client, outboxpubsub.TransportConfig{})
	}
}

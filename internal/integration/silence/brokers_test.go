//go:build servers

package silence_test

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// network has a proxy for each node of a server. A silent proxy still acknowledges packets, as a
// load balancer would, so TCP's timers do not help.
type network []*tcpproxy.Proxy

func (n network) silence() {
	for _, proxy := range n {
		proxy.Silence()
	}
}

func (n network) cut() {
	for _, proxy := range n {
		proxy.Cut()
	}
}

func (n network) addresses() (all []string) {
	for _, proxy := range n {
		all = append(all, proxy.Address())
	}
	return all
}

// broker is a running broker, which its transports reach only through the network.
type broker struct {
	network   network
	variables []string // in the form NAME=VALUE
	fromEnv   func() transport.Transport
}

// environment guards the variables that all rows share.
var environment sync.Mutex

// open returns a new transport with the default settings. The variables stay set, so that no client
// ever falls back to a real service.
func (b broker) open(t *testing.T) transport.Transport {
	environment.Lock()
	defer environment.Unlock()
	for _, variable := range b.variables {
		name, value, _ := strings.Cut(variable, "=")
		must(t, os.Setenv(name, value))
	}
	return b.fromEnv()
}

// variableWith returns the name of a new environment variable with the given value.
func variableWith(t *testing.T, value string) string {
	name := "SILENCE_" + rand.Text()
	must(t, os.Setenv(name, value))
	return name
}

// distant returns a proxy whose latency makes concurrent requests overlap, and so fills a pool.
func distant(t *testing.T, address string) *tcpproxy.Proxy {
	proxy := tcpproxy.New(t, address)
	proxy.Delay(10 * time.Millisecond)
	return proxy
}

func onNATS(t *testing.T) broker {
	proxy := tcpproxy.New(t, strings.TrimPrefix(natsenv.New(t).URL(), "nats://"))
	return broker{
		network: network{proxy}, variables: []string{"NATS_URL=nats://" + proxy.Address()},
		fromEnv: func() transport.Transport {
			return outboxnats.TransportFromEnv(outboxnats.TransportConfig{})
		},
	}
}

func onPubSub(t *testing.T) broker {
	proxy := tcpproxy.New(t, pubsubenv.New(t).Address())
	return broker{
		network: network{proxy},
		variables: []string{
			"PUBSUB_PROJECT_ID=" + pubsubenv.Project, "PUBSUB_EMULATOR_HOST=" + proxy.Address(),
		},
		fromEnv: func() transport.Transport {
			return outboxpubsub.TransportFromEnv(outboxpubsub.TransportConfig{})
		},
	}
}

func onRabbitMQ(t *testing.T) broker {
	proxy := tcpproxy.New(t, rabbitmqenv.New(t, rabbitmqenv.Testdeps).Address())
	return broker{
		network:   network{proxy},
		variables: []string{"RABBITMQ_URL=" + rabbitmqenv.URL(proxy.Address())},
		fromEnv: func() transport.Transport {
			return outboxrabbitmq.TransportFromEnv(outboxrabbitmq.TransportConfig{})
		},
	}
}

func onRedis(t *testing.T) broker {
	proxy := distant(t, redisenv.New(t, redisenv.Default()).Address())
	return broker{
		network: network{proxy}, variables: []string{"REDIS_URL=redis://" + proxy.Address()},
		fromEnv: func() transport.Transport {
			return outboxredis.TransportFromEnv(outboxredis.TransportConfig{})
		},
	}
}

// onSQS puts a reverse proxy before moto, which unlike AWS closes a connection after each request.
func onSQS(t *testing.T) broker {
	account := motoenv.New(t).NewAccount(t)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: account.Address})
	forward.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	front := httptest.NewServer(forward)
	t.Cleanup(front.Close)

	proxy := distant(t, front.Listener.Addr().String())
	return broker{
		network: network{proxy},
		variables: []string{
			"SNS_TOPIC_PREFIX=" + account.TopicPrefix, "SQS_EMULATOR_URL=http://" + proxy.Address(),
		},
		fromEnv: func() transport.Transport {
			return outboxsqs.TransportFromEnv(outboxsqs.TransportConfig{})
		},
	}
}

var webhookSecret = "whsec_" + strings.Repeat("test", 8)

func onWebhooks(t *testing.T) broker {
	port, err := process.FreePort()
	must(t, err)
	receiver := fmt.Sprint("127.0.0.1:", port)
	proxy := distant(t, receiver)
	return broker{
		network: network{proxy},
		variables: []string{
			"WEBHOOK_URL=http://" + proxy.Address(), "WEBHOOK_LISTEN=" + receiver,
			"WEBHOOK_SECRETS=" + webhookSecret,
		},
		fromEnv: func() transport.Transport {
			return outboxwebhook.TransportFromEnv(outboxwebhook.TransportConfig{})
		},
	}
}

func onKafka(t *testing.T) broker {
	_, nodes := startKafka(t)
	return broker{
		network:   nodes,
		variables: []string{"KAFKA_BROKERS=" + strings.Join(nodes.addresses(), ",")},
		fromEnv: func() transport.Transport {
			return outboxkafka.TransportFromEnv(outboxkafka.TransportConfig{})
		},
	}
}

// startKafka starts three brokers, each of which advertises the address of its proxy.
func startKafka(t *testing.T, options ...kfake.Opt) (cluster *kfake.Cluster, nodes network) {
	listen := func(string, string) (net.Listener, error) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		proxy := tcpproxy.New(t, listener.Addr().String())
		nodes = append(nodes, proxy)
		advertised, err := net.ResolveTCPAddr("tcp", proxy.Address())
		return advertisingListener{listener, advertised}, err
	}
	cluster, err := kfake.NewCluster(append(options, kfake.ListenFn(listen))...)
	must(t, err)
	t.Cleanup(cluster.Close)
	return cluster, nodes
}

type advertisingListener struct {
	net.Listener
	advertised net.Addr
}

func (l advertisingListener) Addr() net.Addr { return l.advertised }

//go:build servers

package debezium_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/captured/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// cluster is a world with an in-process Kafka and no connector.
type cluster struct {
	*world
	*kafkaenv.Server
	brokers   []kgo.Opt
	admin     *kadm.Client
	connector int // the generated max.request.size

	mu     sync.Mutex
	logged strings.Builder
}

func newCluster(t *testing.T, options ...kfake.Opt) *cluster {
	t.Parallel()
	c := &cluster{world: newWorld(t, postgresenv.Open(t)), Server: kafkaenv.New(t, options...)}
	c.log, c.brokers = slog.New(slog.NewTextHandler(c, nil)),
		[]kgo.Opt{kgo.SeedBrokers(c.Addresses()...)}
	client, err := kgo.NewClient(c.brokers...)
	c.must(err)
	t.Cleanup(client.Close)
	c.admin = kadm.NewClient(client)
	var config map[string]string
	c.must(json.Unmarshal([]byte(fixtures.Connector), &config))
	c.connector, err = strconv.Atoi(config["producer.override.max.request.size"])
	c.must(err)
	return c
}

func (c *cluster) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logged.Write(p)
}

func (c *cluster) awaitLog(text string) {
	c.Helper()
	eventually.True(c, text, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return strings.Contains(c.logged.String(), text)
	})
}

// capture enqueues an event, and writes the record that the connector would write for it.
func (c *cluster) capture() {
	id := c.enqueue(thing).String()
	var seq, writer string
	const query = "SELECT seq::text, writer::text FROM shop.app_outbox WHERE id = $1"
	c.must(c.pool.QueryRow(c.Context(), query, id).Scan(&seq, &writer))
	record := &kgo.Record{Topic: "things", Key: []byte("a"), Headers: []kgo.RecordHeader{
		{Key: "id", Value: []byte(id)}, {Key: "ce_id", Value: []byte(id)},
		{Key: "outbox_seq", Value: []byte(seq)}, {Key: "outbox_xid", Value: []byte(writer)},
	}}

	client, err := kgo.NewClient(c.brokers...)
	c.must(err)
	defer client.Close()
	c.must(client.ProduceSync(c.Context(), record).FirstErr())
}

// limit creates the topic things if necessary, and sets its max.message.bytes.
func (c *cluster) limit(bytes int) {
	over := outboxkafka.NewTransport(c.brokers, outboxkafka.TransportConfig{Partitions: 1})
	c.must(transporttest.EnsureTopics(c.Context(), over, "things"))
	answers, err := c.admin.AlterTopicConfigs(c.Context(),
		[]kadm.AlterConfig{{Name: "max.message.bytes", Value: new(strconv.Itoa(bytes))}}, "things")
	c.must(err)
	c.must(answers[0].Err)
}

func (c *cluster) sweeper(config outboxkafka.SweeperConfig) func(context.Context) error {
	config.Group = "sweeper"
	s, err := outboxkafka.NewSweeper(c.brokers, config)
	c.must(err)
	c.Cleanup(s.Close)
	c.publisher = func(context.Context) (outbox.Publisher, error) { return s, nil }
	relay, err := outbox.NewRelay(c.store, s,
		outbox.Config{Types: events.PayloadTypes(), Logger: c.log})
	c.must(err)
	return relay.Run
}

// service returns a service whose serve role logs when it starts.
func (c *cluster) service(over transport.Transport, role string) func(context.Context) error {
	handlers := events.Handlers{Elsewhere: []string{"Witness"}}.Bind(c.store)
	handlers.Endpoints = &binding.Endpoints{
		Field: "API", Handled: true,
		Handler: func(*slog.Logger, metrics.Observer) http.Handler { return http.NewServeMux() },
	}
	return func(ctx context.Context) error {
		return service.Run(ctx, service.Config{
			Store: c.store, Handlers: handlers, Transport: over, Roles: []string{role},
			Logger: c.log, API: service.APIConfig{Listen: "127.0.0.1:0"},
		})
	}
}

func (c *cluster) transport(config outboxkafka.TransportConfig) *outboxkafka.Transport {
	return outboxkafka.NewTransport(c.brokers, config)
}

func (c *cluster) topology() transport.Topology {
	t := service.Config{Store: c.store, Handlers: events.Handlers{}.Bind(c.store)}.Topology()
	t.Types = events.PayloadTypes()
	return t
}

func (c *cluster) expectRefusal(err error, limit int) {
	c.Helper()
	for _, want := range []string{
		fmt.Sprint("topic things: its max.message.bytes is ", limit),
		fmt.Sprint("raise max.message.bytes to ", c.connector), "ALLOW_SMALL_TOPICS",
	} {
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, outbox.ErrUnreachable) {
			c.Errorf("got %v, want a final error with %q", err, want)
		}
	}
}

func TestSweeperRefusesATopicBelowTheConnectorsLimit(t *testing.T) {
	c := newCluster(t)
	over := c.transport(outboxkafka.TransportConfig{})
	c.limit(c.connector)
	c.must(over.Ensure(t.Context(), c.topology()))

	c.limit(c.connector - 1)
	err := c.sweeper(outboxkafka.SweeperConfig{})(t.Context())
	if c.expectRefusal(err, c.connector-1); !errors.Is(err, outbox.ErrUnusable) {
		t.Errorf("got %v, want ErrUnusable", err)
	}
	c.expectRefusal(over.Ensure(t.Context(), c.topology()), c.connector-1)
	c.expectRefusal(c.service(over, "relay")(t.Context()), c.connector-1)
	c.operate("verify", operate.ExitProblems, "raise max.message.bytes")
	c.must(c.transport(outboxkafka.TransportConfig{Poll: true}).Ensure(t.Context(), c.topology()))
}

func TestSweeperLeavesACompactedTopicsEventsInTheOutbox(t *testing.T) {
	c := newCluster(t)
	c.must(c.transport(outboxkafka.TransportConfig{}).Ensure(t.Context(), c.topology()))
	setPolicy := func(policy string) {
		_, err := c.admin.AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, "things")
		c.must(err)
	}
	setPolicy("compact")
	c.capture()
	servicetest.Go(c, c.sweeper(outboxkafka.SweeperConfig{}))
	c.awaitLog("set cleanup.policy to delete")
	c.expect(1, "shop.app_outbox")

	setPolicy("delete")
	c.awaitLog("sweeping the topic things works again")
	c.awaitCount(0, "shop.app_outbox")
}

func TestSweeperAsksForExactlyOnceModeOnlyIfSmallTopicsAreAllowed(t *testing.T) {
	for _, isAllowed := range []bool{false, true} {
		t.Run(fmt.Sprint("allowed=", isAllowed), func(t *testing.T) {
			c := newCluster(t)
			c.must(c.transport(outboxkafka.TransportConfig{}).Ensure(t.Context(), c.topology()))
			c.capture()
			config := outboxkafka.SweeperConfig{AllowSmallTopics: isAllowed}
			stop := servicetest.Go(c, c.sweeper(config))
			c.awaitCount(0, "shop.app_outbox")
			stop()

			c.mu.Lock()
			defer c.mu.Unlock()
			if got := strings.Contains(c.logged.String(), "Exactly-once mode"); got != isAllowed {
				t.Errorf("warned: got %t, want %t:\n%s", got, isAllowed, &c.logged)
			}
		})
	}
}

func TestAllowedSmallTopicIsLoggedAndListed(t *testing.T) {
	c := newCluster(t)
	c.limit(100_000)
	stop := servicetest.Go(c, c.sweeper(outboxkafka.SweeperConfig{AllowSmallTopics: true}))
	c.awaitLog("its max.message.bytes is 100000")
	stop()
	over := c.transport(outboxkafka.TransportConfig{AllowSmallTopics: true})
	servicetest.Go(c, c.service(over, "relay"))
	c.awaitCommand("status", operate.ExitOK, "topic things: its max.message.bytes is 100000")
}

func TestUnreadableLimitOnlyWarns(t *testing.T) {
	c := newCluster(t)
	c.limit(100_000)
	kafka := c.Cluster()
	kafka.ControlKey(int16(kmsg.DescribeConfigs),
		func(r kmsg.Request) (kmsg.Response, error, bool) {
			kafka.KeepControl()
			response := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
			response.Resources = []kmsg.DescribeConfigsResponseResource{
				{ErrorCode: kerr.TopicAuthorizationFailed.Code},
			}
			return response, nil, true
		})
	over := c.transport(outboxkafka.TransportConfig{})
	c.must(over.Ensure(t.Context(), c.topology()))
	stop := servicetest.Go(c, c.sweeper(outboxkafka.SweeperConfig{}))
	c.awaitLog("grant DescribeConfigs")
	stop()

	c.Stop()
	servicetest.Go(c, c.service(over, "serve"))
	c.awaitLog("cannot check the max.message.bytes")
	c.awaitLog("serving endpoints")
}

func TestEnsureCreatesTopicsThatAcceptTheConnectorsRecords(t *testing.T) {
	// The poller creates the topics before the switch to Debezium.
	for _, poll := range []bool{false, true} {
		t.Run(fmt.Sprint("poll=", poll), func(t *testing.T) {
			c := newCluster(t, kfake.BrokerConfigs(map[string]string{"message.max.bytes": "99999"}))
			over := c.transport(outboxkafka.TransportConfig{Poll: poll})
			c.must(over.Ensure(t.Context(), c.topology()))
			configs, err := c.admin.DescribeTopicConfigs(t.Context(), "things", "stray-things.v1")
			c.must(err)
			for _, topic := range configs {
				settings := map[string]string{}
				for _, s := range topic.Configs {
					settings[s.Key] = s.MaybeValue()
				}
				if got := settings["max.message.bytes"]; got != strconv.Itoa(c.connector) {
					t.Errorf("%s: got a limit of %s, want %d", topic.Name, got, c.connector)
				}
			}
		})
	}
}

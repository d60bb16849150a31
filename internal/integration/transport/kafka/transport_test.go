//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func fromEnv() transport.Transport {
	return outboxkafka.TransportFromEnv(outboxkafka.TransportConfig{},
		kgo.HeartbeatInterval(100*time.Millisecond))
}

func transportHarness(t *testing.T, admin *kadm.Client) conformance.TransportHarness {
	t.Setenv("OUTBOXGEN_KAFKA_PARTITIONS", "1") // so that a replica stands by
	t.Setenv("OUTBOXGEN_KAFKA_REPLICAS", "1")
	return conformance.TransportHarness{
		Open: fromEnv,
		Names: func() (names []string) {
			topics, err := admin.ListTopics(t.Context())
			check(t, err)
			for name, d := range topics {
				names = append(names,
					fmt.Sprint(name, " ", len(d.Partitions), "x", d.Partitions.NumReplicas()))
			}
			groups, err := admin.ListGroups(t.Context())
			check(t, err)
			return append(names, groups.Groups()...)
		},
		WantNames: []string{"shop.old 1x1", "shop.orders 1x1", "acme.shop.mail", "acme.shop.stock"},
	}
}

func TestTransportConformance(t *testing.T) {
	w := &world{Server: kafkaenv.New(t)}
	w.addresses = w.Addresses()
	t.Setenv("KAFKA_BROKERS", strings.Join(w.addresses, ", "))
	h := transportHarness(t, kadm.NewClient(w.connect(t, kgo.MetadataMinAge(10*time.Millisecond))))
	h.Stop = w.Stop
	conformance.TestTransport(t, h)
}

func TestTransportAuthenticatesFromVariables(t *testing.T) {
	files := certs.New(t)
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		cluster := kafkaenv.New(t, kfake.TLS(files.Server), kfake.EnableSASL(),
			kfake.Superuser(mechanism, "shop", "hunter2"))
		files.Setenv(t, "OUTBOXGEN_KAFKA_TLS")
		t.Setenv("KAFKA_BROKERS", cluster.Addresses()[0])
		t.Setenv("OUTBOXGEN_KAFKA_SASL_MECHANISM", strings.ToLower(mechanism))
		t.Setenv("OUTBOXGEN_KAFKA_USERNAME", "shop")
		t.Setenv("OUTBOXGEN_KAFKA_PASSWORD", "hunter2")
		check(t, transporttest.New(t, fromEnv(), topic).Ensure())
	}
	t.Setenv("OUTBOXGEN_KAFKA_TLS_CA_FILE", certs.New(t).CA)
	transporttest.New(t, fromEnv(), topic).ExpectRefusal("certificate authority")
	t.Setenv("OUTBOXGEN_KAFKA_SASL_MECHANISM", "")
	transporttest.New(t, fromEnv(), topic).ExpectRefusal("OUTBOXGEN_KAFKA_SASL_MECHANISM")
}

func TestTransportStartsOnATopicWithASizeLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.create(t, "limited", map[string]string{"min.insync.replicas": "2", "retention.bytes": "9999"})
	s := transporttest.New(t,
		outboxkafka.NewTransport([]kgo.Opt{w.brokers()}, outboxkafka.TransportConfig{}), "limited")
	s.ExpectDelivery(s.Start(), batchOf(1)[0])
	s.ExpectProblems("; set retention.bytes")
}

func TestTransportStartsIfAPolicyForbidsAnotherServicesTopic(t *testing.T) {
	t.Parallel()
	server := kafkaenv.New(t)
	cluster := server.Cluster()
	cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := r.ResponseKind().(*kmsg.CreateTopicsResponse)
		response.Topics = []kmsg.CreateTopicsResponseTopic{
			{Topic: "theirs", ErrorCode: kerr.PolicyViolation.Code},
		}
		return response, nil, true
	})
	s := transporttest.New(t, outboxkafka.NewTransport(
		[]kgo.Opt{kgo.SeedBrokers(server.Addresses()...)}, outboxkafka.TransportConfig{}), "theirs")
	s.ExpectRefusal("have an administrator create it")
	s.Topology.Topics = nil
	check(t, s.Ensure())
	s.ExpectProblems("does not exist")
}

func TestTransportSweepsForDebeziumUnlessPolling(t *testing.T) {
	t.Setenv("KAFKA_BROKERS", kafkaenv.New(t).Addresses()[0])
	for _, poll := range []bool{true, false} {
		t.Setenv("OUTBOX_POLL", fmt.Sprint(poll))
		s := transporttest.New(t, fromEnv(), topic)
		if s.Topology.HeartbeatTopic = "beats"; !poll {
			s.ExpectProblems("topic beats: it does not exist")
		}
		check(t, s.Ensure())
		s.ExpectProblems()
		p, err := s.Transport.Publisher(t.Context(), s.Topology)
		if _, sweeps := p.(outboxkafka.Sweeper); err != nil || sweeps == poll {
			t.Errorf("OUTBOX_POLL=%v: got %T, %v", poll, p, err)
		}
	}
}

func TestStandbyReplacesAMemberWithoutItsDatabase(t *testing.T) {
	t.Parallel()
	options := []kgo.Opt{newWorld(t).brokers(), kgo.HeartbeatInterval(100 * time.Millisecond)}
	replica := func() *transporttest.Service {
		return transporttest.New(t,
			outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 1}), "single")
	}
	replica().ExpectTakeover(replica(), batchOf(1)[0])
}

func TestImpairedMemberRejoinsAnEmptyGroup(t *testing.T) {
	t.Parallel()
	w, got := newWorld(t), make(chan outbox.ID, 100)
	w.publish(t, batchOf(1)...)
	var recovered atomic.Bool
	h := handlerFunc(func(_ context.Context, m *outbox.Message) error {
		if !recovered.Load() {
			return &inbox.HandlerError{Err: errors.New("cannot connect")}
		}
		got <- m.ID
		return nil
	})
	config := subscribe.Config{MaxRetryDelay: time.Second}
	left, other := w.start(t, config, h), w.start(t, config, h)
	eventually.True(t, "a member leaves", func() bool {
		left, other = other, left
		return strings.Contains(left.log.String(), "leaving the group for a while")
	})
	other.Stop()
	recovered.Store(true)
	eventually.Receive(t, "a delivery", got)
}

func newShop(t *testing.T) *transporttest.Service {
	t.Parallel()
	brokers := kgo.SeedBrokers(kafkaenv.New(t).Addresses()...)
	over := outboxkafka.NewTransport([]kgo.Opt{brokers}, outboxkafka.TransportConfig{})
	return transporttest.New(t, over, "shop")
}

func TestFailingKeyWaitsInTheDatabase(t *testing.T) { newShop(t).ExpectIsolation(250) }

func TestRereadingRepeatsNoForgottenEffect(t *testing.T) { newShop(t).ExpectRereadToBeParked() }

func TestEveryCapturedTopicMustAcceptTheLargestRecord(t *testing.T) {
	w := &world{Server: kafkaenv.New(t)}
	w.addresses = w.Addresses()
	t.Setenv("KAFKA_BROKERS", w.addresses[0])
	w.create(t, "small", map[string]string{"min.insync.replicas": "2"})
	captured := func(topic string, maxBytes int) outbox.PayloadType {
		return outbox.PayloadType{
			Topic: topic, MaxBytes: maxBytes, Captured: true,
		}
	}
	s := transporttest.New(t, fromEnv(), "large")
	s.Topology.Topics, s.Topology.HeartbeatTopic = []string{"large", "small"}, "beats"
	s.Topology.Types = []outbox.PayloadType{captured("large", 5<<20), captured("small", 100)}
	s.ExpectRefusal("topic small: its max.message.bytes is 1048588, but Debezium may send 5308416")
	s.ExpectProblems("topic small: its max.message.bytes")

	t.Setenv("OUTBOXGEN_KAFKA_ALLOW_SMALL_TOPICS", "true")
	s.Transport = fromEnv()
	defer s.Transport.Close()
	check(t, s.Ensure())
	s.ExpectProblems()
	sweeper, err := s.Transport.Publisher(t.Context(), s.Topology)
	check(t, err)
	problems, err := outbox.OversizedTypes(t.Context(), sweeper, s.Topology.Types)
	if err != nil || problems != nil {
		t.Errorf("got %q, %v, want no problems", problems, err)
	}
}

func TestTopicIsNotCreatedTooSmallUnlessAllowed(t *testing.T) {
	t.Parallel()
	server := kafkaenv.New(t)
	cluster := server.Cluster()
	cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := r.ResponseKind().(*kmsg.CreateTopicsResponse)
		for _, c := range r.(*kmsg.CreateTopicsRequest).Topics[0].Configs {
			if c.Name == "max.message.bytes" {
				response.Topics = []kmsg.CreateTopicsResponseTopic{
					{ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: &c.Name},
				}
				return response, nil, true
			}
		}
		return nil, nil, false
	})
	service := func(allow bool) *transporttest.Service {
		s := transporttest.New(t, outboxkafka.NewTransport(
			[]kgo.Opt{kgo.SeedBrokers(server.Addresses()...)},
			outboxkafka.TransportConfig{AllowSmallTopics: allow}), "large")
		s.Topology.HeartbeatTopic, s.Topology.Types = "beats", []outbox.PayloadType{
			{Topic: "large", MaxBytes: 5 << 20, Captured: true},
		}
		return s
	}
	service(false).ExpectRefusal("have an administrator create it")
	allowing := service(true)
	check(t, allowing.Ensure())
	allowing.ExpectProblems("topic large: its max.message.bytes is 1048588")
}

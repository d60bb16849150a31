//go:build servers

package servertest

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
)

// Metadata lists only live brokers: two of three during a rolling restart.
func TestEnsureKeepsClusterDefaultsWhileABrokerIsDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t, kfake.NumBrokers(2), kfake.BrokerConfigs(map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2",
	}))
	if err := w.ensureReturns(t); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("got %v, want INVALID_REPLICATION_FACTOR", err)
	}
	check(t, w.Cluster().CreateTopic("returns", 1, map[string]string{"min.insync.replicas": "1"}))
	if err := w.publisher(t).CheckTopic(t.Context(), "returns"); err == nil ||
		!strings.Contains(err.Error(), "less durable") ||
		!errors.As(err, new(interface{ Warning() bool })) {
		t.Errorf("CheckTopic of a weaker topic returned %v", err)
	}
	check(t, w.ensureReturns(t))
}

func (w *world) ensureReturns(t *testing.T) error {
	return w.ensure(t, "returns", 1)
}

func TestEnsureProbesDefaultsThatItCannotRead(t *testing.T) {
	t.Parallel()
	w := newWorld(t, kfake.NumBrokers(2))
	w.Cluster().Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.ClusterAuthorizationFailed, Count: -1,
	})
	tooFew := w.Cluster().Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.CreateTopics}, Err: kerr.InvalidReplicationFactor, Count: -1,
		When: func(r kmsg.Request) bool {
			return r.(*kmsg.CreateTopicsRequest).Topics[0].ReplicationFactor == -1
		},
	})
	if err := w.ensureReturns(t); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("got %v, want INVALID_REPLICATION_FACTOR", err)
	}
	tooFew.Remove()
	check(t, w.ensureReturns(t))
}

func TestEnsureOmitsForbiddenSettingsAndChecksTheResult(t *testing.T) {
	t.Parallel()
	for inherited, wantError := range map[string]bool{"false": false, "true": true} {
		const unclean = "unclean.leader.election.enable"
		w := newWorld(t)
		w.Cluster().ControlKey(int16(kmsg.CreateTopics),
			func(r kmsg.Request) (kmsg.Response, error, bool) {
				w.Cluster().KeepControl()
				created := &r.(*kmsg.CreateTopicsRequest).Topics[0]
				for _, c := range created.Configs {
					if c.Name == unclean {
						answer := r.ResponseKind().(*kmsg.CreateTopicsResponse)
						answer.Topics = []kmsg.CreateTopicsResponseTopic{{
							Topic: "returns", ErrorCode: kerr.PolicyViolation.Code,
							ErrorMessage: kmsg.StringPtr(unclean + " is fixed"),
						}}
						return answer, nil, true
					}
				}
				created.Configs = append(created.Configs,
					kmsg.CreateTopicsRequestTopicConfig{Name: unclean, Value: &inherited})
				return nil, nil, false
			})
		check(t, w.ensureReturns(t))
		if err := w.problems(t, "returns"); (err != nil) != wantError {
			t.Errorf("with a default of %s: got %v", inherited, err)
		}
	}
}

// Another process has just created the topic. This broker does not know about it yet.
func TestEnsureWaitsForConcurrentCreation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	check(t, w.ensureReturns(t))
	w.Cluster().Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.Metadata}, Topic: "returns", Err: kerr.UnknownTopicOrPartition,
		Count: 3,
	})
	check(t, w.ensureReturns(t))
}

func TestEnsureReportsTheBrokersReason(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	reason := "the replication factor has to be 3"
	w.Cluster().ControlKey(int16(kmsg.CreateTopics),
		func(r kmsg.Request) (kmsg.Response, error, bool) {
			answer := r.ResponseKind().(*kmsg.CreateTopicsResponse)
			answer.Topics = []kmsg.CreateTopicsResponseTopic{
				{Topic: "returns", ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: &reason},
			}
			return answer, nil, true
		})
	over := w.transport(outboxkafka.TransportConfig{Partitions: 1, Replicas: 1})
	err := transporttest.EnsureTopics(t.Context(), over, "returns")
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %v", err)
	}
}

func TestTopicChecksWorkWithoutDescribeConfigs(t *testing.T) {
	t.Parallel()
	versions := kversion.V3_9_0()
	versions.SetMaxKeyVersion(int16(kmsg.DescribeConfigs), -1)
	w := newWorld(t, kfake.MaxVersions(versions))
	w.publish(t, event("k", "{}"))
	check(t, errors.Join(w.publisher(t).CheckTopic(t.Context(), topic),
		w.ensure(t, topic, 1), w.problems(t, topic)))
}

// These answers are about the client's settings. No event is to blame for them.
func TestUnsupportedCodecCostsNoAttempt(t *testing.T) {
	t.Parallel()
	for _, answer := range []*kerr.Error{
		kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType,
	} {
		w := newWorld(t)
		fault := w.Cluster().Fault(kfake.Fault{
			Keys: []kmsg.Key{kmsg.Produce}, Err: answer, Count: -1,
		})
		errs := w.publisher(t).PublishBatch(t.Context(), batchOf(32))
		if !errors.Is(errs[0], outbox.ErrUnreachable) ||
			!strings.Contains(errs[0].Error(), "kgo.ProducerBatchCompression") {
			t.Errorf("charged, after %d requests for 32 events: %v", fault.Hits(), errs[0])
		}
	}
}

// The cluster allows unclean elections by default, and a topic inherits its defaults.
func TestEnsureOverridesUncleanElections(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const unclean = "unclean.leader.election.enable"
	w.Cluster().ControlKey(int16(kmsg.CreateTopics),
		func(r kmsg.Request) (kmsg.Response, error, bool) {
			created := &r.(*kmsg.CreateTopicsRequest).Topics[0]
			for _, c := range created.Configs {
				if c.Name == unclean {
					return nil, nil, false
				}
			}
			created.Configs = append(created.Configs,
				kmsg.CreateTopicsRequestTopicConfig{Name: unclean, Value: new("true")})
			return nil, nil, false
		})
	for start := 1; start <= 2; start++ {
		if err := errors.Join(w.ensureReturns(t), w.problems(t, "returns")); err != nil {
			t.Errorf("start %d of the service: %v", start, err)
		}
	}
}

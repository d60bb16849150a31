//go:build unix && servers

package tails_test

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func kafkaAt(cluster interface{ Addresses() []string }) func() transport.Transport {
	return func() transport.Transport {
		return outboxkafka.NewTransport([]kgo.Opt{kgo.SeedBrokers(cluster.Addresses()...)},
			outboxkafka.TransportConfig{Partitions: 3})
	}
}

func TestServersLostTailOfKafkaIsPublishedAgain(t *testing.T) {
	t.Parallel()
	files := filepath.Join(t.TempDir(), "files")
	s, err := kafkaenv.Start(
		kafkaenv.Config{DataDir: files, Options: []kfake.Opt{kfake.NumBrokers(1)}})
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	transporttest.TestLostTail(t, transporttest.Broker{
		Open: kafkaAt(s), Files: files, Stop: s.Stop, Start: func() { check(t, s.Restart()) },
	})
}

func TestServersApacheKafkasLostTailIsPublishedAgain(t *testing.T) {
	t.Parallel()
	cluster := apachekafka.New(t, 1)
	transporttest.TestLostTail(t, transporttest.Broker{
		Open: kafkaAt(cluster), Files: cluster.DataDir(0),
		Stop: cluster.Stop, Start: func() { check(t, cluster.Restart(t.Context())) },
	})
}

// deleteRecords deletes all but the last records of each partition.
func deleteRecords(t *testing.T, admin *kadm.Client, kept int64) {
	eventually.Succeeds(t, func() error {
		ends, err := admin.ListEndOffsets(t.Context(), things)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		before := kadm.Offsets{}
		ends.Each(func(o kadm.ListedOffset) {
			before.AddOffset(things, o.Partition, max(0, o.Offset-kept), -1)
		})
		deleted, err := admin.DeleteRecords(t.Context(), before)
		return errors.Join(err, deleted.Error())
	})
}

func TestServersApacheKafkasUpkeepIsNoLossButANewTopicIsReported(t *testing.T) {
	t.Parallel()
	cluster := apachekafka.New(t, 1)
	t.Run("upkeep", func(t *testing.T) {
		transporttest.TestNoLoss(t, kafkaAt(cluster),
			transporttest.Change{Name: "a trim", Removes: true, Do: func() {
				deleteRecords(t, cluster.Admin, 1)
			}},
			transporttest.Change{Name: "a purge", Removes: true, Do: func() {
				deleteRecords(t, cluster.Admin, 0)
			}},
			transporttest.Change{Name: "a restart", Do: func() {
				cluster.Stop()
				check(t, cluster.Restart(t.Context()))
			}})
	})

	expectReplacement(t, kafkaAt(cluster), func() {
		_, err := cluster.Admin.DeleteTopic(t.Context(), things)
		check(t, err)
		eventually.Succeeds(t, func() error {
			return cluster.CreateTopic(context.Background(), things, 3)
		})
	})
}

func TestServersKilledLeaderOfKafkaIsNoLoss(t *testing.T) {
	cluster := apachekafka.New(t, 3)
	transporttest.TestNoLoss(t, kafkaAt(cluster),
		transporttest.Change{Name: "a failover", Do: func() {
			cluster.Kill(1)
			eventually.True(t, "the partitions have other leaders", func() bool {
				topics, err := cluster.Admin.ListTopics(t.Context(), things)
				hasLeaders := err == nil
				topics.EachPartition(func(p kadm.PartitionDetail) {
					hasLeaders = hasLeaders && p.Leader >= 0 && p.Leader != 1
				})
				return hasLeaders
			})
		}},
		transporttest.Change{Name: "the broker's return", Do: func() {
			check(t, cluster.Restart(t.Context()))
		}},
		transporttest.Change{Name: "a move of the leaders", Do: func() {
			_, err := cluster.Admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
			check(t, err)
		}})
}

func TestServersSecuredKafkaDoesNotHoldAUserWhoMayNotRead(t *testing.T) {
	secured := apachekafka.NewSecured(t)
	for _, variable := range secured.AddUser(t, "relay") {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	for _, topic := range []string{things, "orders", "customers"} {
		secured.AllowTopics(t, "relay", topic, kadm.OpCreate, kadm.OpWrite)
	}
	expectDenial(t, func() transport.Transport {
		return outboxkafka.TransportFromEnv(outboxkafka.TransportConfig{})
	})
}

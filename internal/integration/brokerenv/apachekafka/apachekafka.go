// Package apachekafka provides real Apache Kafka brokers for tests and benchmarks. It uses the
// brokers named by OUTBOXGEN_TEST_KAFKA_BROKERS, else the jars fetched by
// "scripts/testdeps.sh kafka", else a container. The brokers it starts listen on loopback and end
// with the process.
//
// It is separate from kafkaenv so that users of kfake do not compile testcontainers.
package apachekafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	envBrokers  = "OUTBOXGEN_TEST_KAFKA_BROKERS" // host:port, separated by commas
	envProvider = "OUTBOXGEN_TEST_PROVIDER"

	timeout = 5 * time.Minute // for each wait; JVMs start slowly on a busy machine
)

// ErrUnavailable means that no source of brokers is installed.
var ErrUnavailable = errors.New("no Apache Kafka found; " +
	"install Java 25 and Maven, and run scripts/testdeps.sh kafka debezium")

// Config configures a cluster. The zero value accepts any source of brokers.
type Config struct {
	// Processes, if positive, asks for that many brokers as local processes, which can be killed
	// and restarted. This needs the jars.
	Processes int
	// Properties are extra name=value settings for local processes.
	Properties []string
	// Optimise enables the JVM's optimising compiler, which costs time at start-up.
	Optimise bool

	// adjust changes the properties of a local process.
	adjust func(properties map[string]string)
}

// Cluster is a running Kafka cluster.
type Cluster struct {
	// Admin is a client of the cluster. Close closes it.
	Admin *kadm.Client

	addresses []string
	nodes     []*node // local processes, by broker ID
	release   func() error
}

var shared = sync.OnceValues(func() (*Cluster, error) {
	return Start(context.Background(), Config{})
})

// Shared returns the test binary's cluster, starting it on first use. Tests must choose unique
// topic and group names, and must not kill its brokers.
func Shared(t testing.TB) *Cluster {
	t.Helper()
	c, err := shared()
	require(t, err)
	return c
}

// New starts a private cluster of local processes, which is closed when the test ends.
func New(t testing.TB, brokers int, properties ...string) *Cluster {
	t.Helper()
	c, err := Start(t.Context(), Config{Processes: brokers, Properties: properties})
	require(t, err)
	t.Cleanup(func() { require(t, c.Close()) })
	return c
}

// require fails the test on an error. Outside CI, it skips the test if Kafka is not installed.
func require(t testing.TB, err error) {
	t.Helper()
	ci := !slices.Contains([]string{"", "0", "false", "no"}, strings.ToLower(os.Getenv("CI")))
	if errors.Is(err, ErrUnavailable) && !ci {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Start returns a cluster once all its brokers accept requests.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{release: func() error { return nil }}
	err := c.launch(ctx, cfg)
	if err == nil {
		c.Admin, err = kadm.NewOptClient(kgo.SeedBrokers(c.addresses...),
			kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	}
	if err == nil {
		err = c.awaitBrokers(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("apachekafka: %w", err), c.Close())
	}
	return c, nil
}

func (c *Cluster) launch(ctx context.Context, cfg Config) error {
	named, provider := os.Getenv(envBrokers), os.Getenv(envProvider)
	if named != "" && cfg.Processes == 0 {
		c.addresses = strings.Split(named, ",")
		return nil
	}
	if cfg.Processes > 0 || provider == "local" || provider == "testdeps" {
		return c.startProcesses(ctx, cfg)
	}
	if _, err := javaCommand("kafka", cfg); err == nil && provider != "docker" {
		return c.startProcesses(ctx, cfg)
	}
	dockerErr := c.startContainer(ctx)
	if dockerErr == nil || provider == "docker" {
		return dockerErr
	}
	return errors.Join(ErrUnavailable, dockerErr)
}

// Addresses returns each broker's host and port. They do not change on a restart.
func (c *Cluster) Addresses() []string { return c.addresses }

// Close stops the brokers that Start started, and deletes their data.
func (c *Cluster) Close() error {
	if c.Admin != nil {
		c.Admin.Close()
	}
	c.Stop()
	return c.release()
}

// CreateTopic creates a topic with the cluster's defaults, and waits until its leaders answer.
func (c *Cluster) CreateTopic(ctx context.Context, name string, partitions int32) error {
	if _, err := c.Admin.CreateTopic(ctx, partitions, -1, nil, name); err != nil {
		return fmt.Errorf("apachekafka: create topic %s: %w", name, err)
	}
	return c.await(ctx, func(ctx context.Context) error {
		ends, err := c.Admin.ListEndOffsets(ctx, name)
		return errors.Join(err, ends.Error())
	})
}

// awaitBrokers waits until all brokers have joined and all replicas are in sync.
func (c *Cluster) awaitBrokers(ctx context.Context) error {
	return c.await(ctx, func(ctx context.Context) error {
		metadata, err := c.Admin.Metadata(ctx)
		if err == nil && len(metadata.Brokers) < max(1, len(c.nodes)) {
			err = fmt.Errorf("only %d brokers have joined", len(metadata.Brokers))
		}
		metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				err = fmt.Errorf("partition %d of %s is not in sync", p.Partition, p.Topic)
			}
		})
		return err
	})
}

// await calls ready until it succeeds, a broker exits unexpectedly or the timeout expires.
func (c *Cluster) await(ctx context.Context, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		for _, n := range c.nodes {
			if err := n.failure(); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

//go:build unix && servers

package tails_test

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// The snapshot has the group's member and the leader epoch, so the member simply continues.
// It reconnects only once the log has grown beyond its offset.
func TestRunningKafkaConsumerNoticesABrokerFromASnapshot(t *testing.T) {
	t.Parallel()
	files := filepath.Join(t.TempDir(), "files")
	s, err := kafkaenv.Start(
		kafkaenv.Config{DataDir: files, Options: []kfake.Opt{kfake.NumBrokers(1)}})
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	open := func(options ...kgo.Opt) func() transport.Transport {
		options = append(options, kgo.SeedBrokers(s.Addresses()...))
		return func() transport.Transport {
			return outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 1})
		}
	}
	var isCutOff atomic.Bool
	dial := kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		if isCutOff.Load() {
			return nil, &net.OpError{Op: "dial", Err: errors.New("cut off")}
		}
		return new(net.Dialer).DialContext(ctx, network, host)
	})

	consumer := transporttest.NewProducer(t, "consumer", open(dial))
	gone := transporttest.NewProducer(t, "gone", open())
	later := transporttest.NewProducer(t, "later", open())
	consumer.Start("consume")
	stop := gone.Start("relay")
	gone.Publish(2)
	consumer.ExpectEffects(gone)

	broker := transporttest.Broker{
		Files: files, Stop: s.Stop, Start: func() { check(t, s.Restart()) },
	}
	losePower := broker.Sync(t)
	gone.Publish(3)
	consumer.ExpectEffects(gone)
	stop()

	isCutOff.Store(true)
	losePower()
	later.Start("relay")
	later.Publish(5)
	isCutOff.Store(false)
	consumer.ExpectEffects(gone, later)
}

package outboxkafka

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
)

// spares holds idle clients for messages that a publisher's main client cannot send. They are
// reused because each client opens connections and takes a producer ID, which brokers remember.
//
// Purging a recreated topic from the main client would be unsafe: it resets sequence numbers under
// the same producer ID, so after a second purge brokers could drop new records as duplicates.
type spares struct {
	mu     sync.Mutex
	idle   []*producer
	closed bool
}

// take returns an idle client for the caller's exclusive use, or nil.
func (s *spares) take() *producer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) == 0 {
		return nil
	}
	client := s.idle[0]
	s.idle = s.idle[1:]
	return client
}

// keep stores a client that has no records in flight.
func (s *spares) keep(client *producer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		client.Close()
		return
	}
	s.idle = append(s.idle, client)
}

func (s *spares) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, client := range s.idle {
		client.Close()
	}
	s.idle, s.closed = nil, true
}

// connectionOf returns options for a client that connects and produces as this one does. It leaves
// out hooks, since some can be registered only once.
func connectionOf(client *kgo.Client) []kgo.Opt {
	type dial = func(ctx context.Context, network, host string) (net.Conn, error)
	compression := slices.Clone( // a client modifies its slice
		client.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec))
	return slices.Concat(producing, []kgo.Opt{
		kgo.SeedBrokers(client.OptValue(kgo.SeedBrokers).([]string)...),
		kgo.ClientID(client.OptValue(kgo.ClientID).(string)), // quotas apply to it
		kgo.MaxVersions(client.OptValue(kgo.MaxVersions).(*kversion.Versions)),
		kgo.Dialer(client.OptValue(kgo.Dialer).(dial)),
		kgo.SASL(client.OptValue(kgo.SASL).([]sasl.Mechanism)...),
		kgo.ProducerBatchMaxBytesFn(batchLimit(client)),
		kgo.BrokerMaxWriteBytes(client.OptValue(kgo.BrokerMaxWriteBytes).(int32)),
		kgo.ProducerBatchCompression(compression...),
		kgo.DisableClientMetrics(), // Close would wait for them
	}, deliverWithin(client.OptValue(kgo.RecordDeliveryTimeout).(time.Duration)))
}

// batchLimit returns the function that gives a client's largest batch for a topic.
func batchLimit(client *kgo.Client) func(topic string) int32 {
	return client.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
}

package outboxkafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// eventHubsRequestBytes is the size of a request above which Azure Event Hubs disconnects.
const eventHubsRequestBytes = 1_046_528

// isEventHubs recognises the service by its host name, because the protocol reveals no limits.
func isEventHubs(client *kgo.Client) bool {
	return slices.ContainsFunc(client.OptValue(kgo.SeedBrokers).([]string),
		func(address string) bool { return strings.Contains(address, ".servicebus.") })
}

// markThrottled marks the error with which Event Hubs throttles a producer as an outage. Other
// brokers can use the same code to refuse one record.
func markThrottled(client *kgo.Client, err error) error {
	if errors.Is(err, kerr.PolicyViolation) && isEventHubs(client) {
		return outbox.Unreachable(fmt.Errorf("the namespace's throughput is exceeded: %w", err))
	}
	return err
}

// checkEventHubs reports the settings of a client that Event Hubs does not accept.
func checkEventHubs(client *kgo.Client, about report.Subject) {
	if !isEventHubs(client) {
		return
	}
	if client.OptValue(kgo.BrokerMaxWriteBytes).(int32) > eventHubsRequestBytes {
		about.Warning("Event Hubs closes connections on requests as large as the relay may send",
			fmt.Sprintf("set %s to %d", requestVariable, defaultRequestBytes))
	}
	codecs := client.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	for _, name := range []string{"snappy", "lz4", "zstd"} {
		if len(codecs) > 0 && codecs[0] == compressionCodecs[name] {
			about.Warning("Event Hubs refuses "+name+", so messages are sent uncompressed",
				"set "+compressionVariable+" to none or gzip")
		}
	}
}

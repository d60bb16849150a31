package transport

import (
	"cmp"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Topology lists the topics and subscriptions that a service needs.
type Topology struct {
	// Service is the service's name in the catalogue.
	Service string
	// Topics lists the topics that the service publishes to, each once. It excludes those that
	// carry only imported or external events.
	Topics []string
	// Consumers lists all consumers of the catalogue, wherever they run.
	Consumers []Consumer
	// HeartbeatTopic is the connector's heartbeat topic if Debezium publishes the events.
	HeartbeatTopic string
	// Types, if set, lists the catalogue's event types. Kafka derives the size limits of Debezium's
	// topics from them.
	Types []outbox.PayloadType
	// CodecTopics lists the topics for which the catalogue declares a codec, and Codec is the
	// program's, or nil.
	CodecTopics []string
	Codec       Codec
	// RetainsEvents is set if the catalogue has a relay.retention, so that the relay can publish
	// again what the broker has lost.
	RetainsEvents bool
	// ReadOnly is set by a check that needs a publisher only for its limits. Transport.Publisher
	// must then change nothing, and start no maintenance.
	ReadOnly bool
	// Upgrade is set by the setup command. Transport.Ensure may then also add redundancy to the
	// topics that it has created earlier.
	Upgrade bool
	// Logger receives the transport's messages, and the failures of any consumers that its
	// publisher calls. If it is nil, the transport uses slog.Default().
	Logger *slog.Logger
}

// Consumer describes one consumer's subscription.
type Consumer struct {
	// Name is the consumer's identity, under which its inbox records events.
	Name string
	// Group overrides the consumer's name at the broker; see Topology.Group.
	Group string
	// Topics lists the topics of the events that the consumer handles.
	Topics []string
	// FormerTopics lists topics that its events have left, but that are not yet drained.
	FormerTopics []string
	// Since, if set, is the time of the first event that the consumer applies. The inbox enforces
	// it. A transport may use it to skip older messages when it creates the subscription.
	Since time.Time
	// Handler is the consumer's inbox, or nil if the consumer runs in another program.
	Handler inbox.Handler
}

var separators = regexp.MustCompile(`[^A-Za-z0-9]+`)

// Group returns c's name at the broker, from which transports derive the names of consumer groups,
// durables and queues. It defaults to the words of the service's name and then c.Name, joined by
// dots. Changing it loses the consumer's position.
func (t Topology) Group(c Consumer) string {
	service := strings.Trim(separators.ReplaceAllString(t.Service, "."), ".")
	return cmp.Or(c.Group, cmp.Or(service, "events")+"."+c.Name)
}

// Publishes reports whether the service publishes to topic.
func (t Topology) Publishes(topic string) bool { return slices.Contains(t.Topics, topic) }

// AllTopics returns the topics that the service publishes to or consumes, sorted.
func (t Topology) AllTopics() []string {
	topics := t.Topics
	for _, c := range t.Consumers {
		topics = slices.Concat(topics, c.AllTopics())
	}
	return sortedSet(topics)
}

// AllTopics returns the consumer's current and former topics, sorted.
func (c Consumer) AllTopics() []string { return sortedSet(slices.Concat(c.Topics, c.FormerTopics)) }

func sortedSet(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }

package outbox

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// TopicStats holds a topic's latest backlog, across all relays, and whether this relay can reach
// it.
type TopicStats struct {
	storage.TopicBacklog
	// Open reports whether the topic's circuit breaker is open because the topic is unreachable.
	Open bool
}

// topicStats joins what was counted of topics with those whose circuit breakers are open, by name.
func topicStats(backlog []storage.TopicBacklog, open []ledger.OpenTopic) []TopicStats {
	var topics []TopicStats
	for _, b := range backlog {
		topics = append(topics, TopicStats{b, slices.ContainsFunc(open,
			func(o ledger.OpenTopic) bool { return o.Name == b.Topic })})
	}
	for _, o := range open {
		if !slices.ContainsFunc(topics, func(t TopicStats) bool { return t.Topic == o.Name }) {
			topics = append(topics, TopicStats{storage.TopicBacklog{Topic: o.Name}, true})
		}
	}
	slices.SortFunc(topics, func(a, b TopicStats) int { return strings.Compare(a.Topic, b.Topic) })
	return topics
}

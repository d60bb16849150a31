package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// recordOverhead bounds the batch header, key and headers of a record from Debezium, including
// those that are escaped as JSON. The generated debezium.json adds the same amount to max_bytes.
const recordOverhead = 64 << 10

// recordLimits holds the sizes that the topics of Debezium's connector must accept.
//
// Unless Kafka Connect runs in exactly-once mode, later records overtake one that a broker refuses.
// If the connector's own producer refuses it, the task stops in order. Every topic must therefore
// accept whatever the producer sends, which includes rows of releases with another max_bytes.
type recordLimits struct {
	connector  int            // the generated producer.override.max.request.size
	topics     map[string]int // the largest record of this release, by topic
	allowSmall bool           // SweeperConfig.AllowSmallTopics
}

func recordLimitsOf(types []outbox.PayloadType, allowSmall bool) recordLimits {
	l := recordLimits{topics: map[string]int{}, allowSmall: allowSmall}
	for _, t := range types {
		if t.Captured {
			size := t.MaxBytes + recordOverhead
			l.connector, l.topics[t.Topic] = max(l.connector, size), max(l.topics[t.Topic], size)
		}
	}
	return l
}

// required returns the lowest safe max.message.bytes, or 0 if the connector does not use the topic.
func (l recordLimits) required(topic string) int {
	if l.topics[topic] == 0 {
		return 0
	}
	return l.connector
}

func (l recordLimits) describeShortfall(limit int) (message, fix string) {
	message = fmt.Sprintf("its max.message.bytes is %d, but Debezium may send %d bytes (the "+
		"catalogue's largest max_bytes plus %d), and later events can overtake a refused one",
		limit, l.connector, recordOverhead)
	return message, fmt.Sprintf("raise max.message.bytes to %d, or lower max_bytes and update "+
		"the connector", l.connector)
}

// check returns an error for the topics that are too small, unless that is allowed. A limit that it
// cannot read is only a warning.
func (l recordLimits) check(ctx context.Context, client *kgo.Client) (warnings []string, _ error) {
	var refusals []error
	for _, topic := range slices.Sorted(maps.Keys(l.topics)) {
		found, err := describe(ctx, client, topic)
		limit, known := messageLimit(found.settings)
		if err == nil && !known {
			err = errors.New("the brokers do not disclose it; grant DescribeConfigs on the topic")
		}
		switch message, fix := l.describeShortfall(limit); {
		case err != nil:
			warnings = append(warnings, fmt.Sprintf("topic %s: cannot check that its "+
				"max.message.bytes is at least %d: %v", topic, l.connector, err))
		case limit >= l.connector:
		case l.allowSmall:
			warnings = append(warnings, fmt.Sprintf("topic %s: %s; %s", topic, message, fix))
		default:
			refusals = append(refusals, fmt.Errorf("outboxkafka: topic %s: %s; %s; if Kafka "+
				"Connect runs in exactly-once mode, you can set AllowSmallTopics (%s) instead",
				topic, message, fix, allowSmallVariable))
		}
	}
	return warnings, errors.Join(refusals...)
}

// report adds a finding if a topic is too small. Where that is allowed, it is still a problem if
// this release's events can exceed the limit, because they would stop the connector.
func (l recordLimits) report(about report.Subject, topic string, settings map[string]string) {
	switch limit, known := messageLimit(settings); {
	case !known || limit >= l.required(topic):
	case l.allowSmall && limit >= l.topics[topic]:
		about.Warning(l.describeShortfall(limit))
	default:
		about.Problem(l.describeShortfall(limit))
	}
}

func messageLimit(settings map[string]string) (limit int, known bool) {
	limit, err := strconv.Atoi(settings[maxMessageBytes])
	return limit, err == nil
}

// CheckLimits returns an error if the max.message.bytes of a captured type's topic is below the
// size that the connector may send; see SweeperConfig.AllowSmallTopics. It returns a warning for
// each limit that it cannot read. A relay calls it when it starts, and stops at the error.
func (s Sweeper) CheckLimits(
	ctx context.Context, types []outbox.PayloadType,
) (warnings []string, err error) {
	return recordLimitsOf(types, s.config.AllowSmallTopics).check(ctx, s.topics.client.Client)
}

// CheckLimits is like Sweeper.CheckLimits, and does nothing if the relay publishes the events. A
// service calls it before any role starts.
func (t *Transport) CheckLimits(
	ctx context.Context, topology transport.Topology,
) (warnings []string, err error) {
	limits := t.recordLimits(topology)
	if len(limits.topics) == 0 {
		return nil, nil
	}
	client, err := t.connect(ctx)
	if err != nil {
		return []string{"cannot check the max.message.bytes of the topics: " + err.Error()}, nil
	}
	defer client.Close()
	return limits.check(ctx, client)
}

// recordLimits returns no limits if the relay publishes the events.
func (t *Transport) recordLimits(topology transport.Topology) recordLimits {
	if t.sweeperGroup(topology) == "" {
		return recordLimits{}
	}
	return recordLimitsOf(topology.Types, t.config.AllowSmallTopics)
}

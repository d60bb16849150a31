package outboxkafka

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const acceptVariable = "OUTBOXGEN_KAFKA_ACCEPT_LOSS"

var (
	_ outbox.DurabilityChecker = (*publisher)(nil)
	_ outbox.DurabilityChecker = Sweeper{}
)

// CheckDurability implements outbox.DurabilityChecker. It reports a compacted topic.
func (p *publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.acceptsLoss {
		return nil, nil
	}
	found, err := describe(ctx, p.client.Client, topic)
	switch {
	case err == nil:
		return orAccept(found.compaction()), nil
	case isAny(err, []error{kerr.UnknownTopicOrPartition, kerr.InvalidTopicException}):
		return nil, nil // the publish reports it
	case isAny(err, undisclosed):
		return nil, nil
	}
	return nil, fmt.Errorf("outboxkafka: check topic %s: %w", topic, markCredentials(err))
}

// CheckDurability implements outbox.DurabilityChecker. The relay leaves a held topic's events in
// the outbox, although Debezium publishes them.
func (s Sweeper) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	return s.topics.CheckDurability(ctx, topic)
}

// compaction returns the problem of a compacted topic, in the form "message: fix".
func (d description) compaction() []string {
	if !strings.Contains(d.settings[cleanupPolicy], "compact") {
		return nil
	}
	return []string{"it keeps only the last event of a key: set cleanup.policy to delete"}
}

// orAccept adds the switch to the remedy of each problem.
func orAccept(problems []string) []string {
	for i, text := range problems {
		problems[i] = broker.OrAccept(text, acceptVariable)
	}
	return problems
}

// checkLosses reports the settings with which a topic can lose events.
func (t *Transport) checkLosses(
	ctx context.Context, client *kgo.Client, about report.Subject, found description,
) {
	if t.config.AcceptLoss {
		return
	}
	problems := found.problems()
	if fix := found.belowDefault(ctx, client); fix != "" {
		problems = append(problems, "it is less durable than the cluster's default: "+fix)
	} else if found.replicas < cmp.Or(t.config.Replicas, min(2, len(found.brokers))) {
		problems = append(problems, fmt.Sprintf("its replica count is %d, so the loss of a "+
			"broker can lose events: assign it to more brokers", found.replicas))
	}
	about.Problems(orAccept(problems))
}

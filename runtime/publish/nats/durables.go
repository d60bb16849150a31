package outboxnats

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// orderedMark is a metadata key of the durables that an OrderedSubscriber creates.
const orderedMark = "outboxgen.ordered"

// OrderWarnings describes the durable pull consumers that do not protect key order, among those
// that receive one of the topics or have one of the names. It changes nothing on the server. The
// verify command calls it.
func (p *Publisher) OrderWarnings(ctx context.Context, topics, names []string) ([]string, error) {
	unordered := map[string]bool{} // by stream.durable
	streams := p.js.ListStreams(ctx)
	var all []jetstream.StreamConfig
	for info := range streams.Info() {
		all = append(all, info.Config)
	}
	if err := streams.Err(); err != nil {
		return nil, fmt.Errorf("outboxnats: list streams: %w", err)
	}
	for _, stream := range all {
		if err := p.findUnordered(ctx, stream, topics, names, unordered); err != nil {
			return nil, fmt.Errorf("outboxnats: list the consumers of %s: %w", stream.Name, err)
		}
	}
	p.dropCoordinated(ctx, unordered)
	var warnings []string
	for _, name := range slices.Sorted(maps.Keys(unordered)) {
		warnings = append(warnings, fmt.Sprintf("durable %s: %v", name, errUnordered))
	}
	return warnings, nil
}

func (p *Publisher) findUnordered(
	ctx context.Context, config jetstream.StreamConfig, topics, names []string,
	unordered map[string]bool,
) error {
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic string) bool {
		return len(uncovered(config.Subjects, []string{topic})) > 0
	})
	if len(topics)+len(names) == 0 {
		return nil
	}
	stream, err := p.js.Stream(ctx, config.Name)
	if err != nil {
		return err
	}
	consumers := stream.ListConsumers(ctx)
	for info := range consumers.Info() {
		c := info.Config
		matches := slices.Contains(names, c.Durable) ||
			len(uncovered(filters(c), topics)) < len(topics)
		if matches && c.Durable != "" && c.DeliverSubject == "" && c.MaxAckPending != 1 &&
			c.Metadata[orderedMark] == "" {
			unordered[config.Name+"."+c.Durable] = true
		}
	}
	return consumers.Err()
}

// dropCoordinated removes the durables whose replicas send heartbeats. An OrderedSubscriber that
// takes over an existing durable does not mark it.
func (p *Publisher) dropCoordinated(ctx context.Context, unordered map[string]bool) {
	if len(unordered) == 0 {
		return
	}
	sub, err := p.js.Conn().SubscribeSync("_OUTBOXGEN.*.*.*.*")
	if err != nil {
		return
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for len(unordered) > 0 {
		msg, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			return
		}
		tokens := strings.Split(msg.Subject, ".") // prefix, domain, stream, name, partitions
		partitions, _ := strconv.Atoi(tokens[4])
		for n := range min(partitions, maxPartitions) {
			delete(unordered, tokens[2]+"."+partitionName(tokens[3], n, partitions))
		}
	}
}

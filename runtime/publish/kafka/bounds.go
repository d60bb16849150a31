package outboxkafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
)

const (
	// boundsTimeout limits how long a partition without a leader delays the others.
	boundsTimeout = 2 * time.Second
	// logStart and logEnd are the special timestamps of a ListOffsets request.
	logStart, logEnd = -2, -1
	// lostByBrokers is the cause of a loss that shortened a log.
	lostByBrokers = "the brokers have lost messages, or the topic was replaced"
)

// checkBounds compares the commits of newly assigned partitions with their logs, since Kafka
// accepts any offset in a commit. A partition whose leader does not answer is checked on its first
// fetch instead.
func checkBounds(ctx context.Context, client *kgo.Client, partitions []*partition) {
	starts := make(chan map[place]int64, 1)
	go func() { starts <- listOffsets(ctx, client, partitions, logStart) }()
	ends := listOffsets(ctx, client, partitions, logEnd)
	known := <-starts
	for _, p := range partitions {
		start, hasStart := known[p.place]
		if end, hasEnd := ends[p.place]; hasStart && hasEnd {
			p.fit(start, end)
		}
	}
}

// listOffsets returns the start or end of each partition whose leader answers in time.
func listOffsets(
	ctx context.Context, client *kgo.Client, partitions []*partition, which int64,
) map[place]int64 {
	ctx, cancel := context.WithTimeout(ctx, boundsTimeout)
	defer cancel()
	request := kmsg.NewPtrListOffsetsRequest()
	for _, p := range partitions { // the client regroups them by leader and topic
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = p.number, which
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{
			Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked},
		})
	}
	answer, _ := request.RequestWith(ctx, client) // an error comes with the other leaders' answers
	if answer == nil {
		return nil
	}
	found := map[place]int64{}
	for _, topic := range answer.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 && p.Offset >= 0 {
				found[place{topic.Topic, p.Partition}] = p.Offset
			}
		}
	}
	return found
}

// fit discards the part of the commit that cannot describe a log with these bounds. It runs once,
// before any message is delivered.
func (p *partition) fit(start, end int64) {
	p.fitted = true
	if p.progress.End() > end {
		from := p.committed.Offset
		if from > end || from < start {
			from = start
		}
		p.log.Error("the group's commit is beyond the end of the log: it is from another cluster "+
			"or topic, or brokers have lost messages; reading from an earlier offset",
			"committed", p.progress.End(), "end", end, "first offset", from)
		p.env.ReportLoss(p.topic, lostByBrokers)
		p.progress = progress.Resume(from, "", maxWaiting)

		// A committed offset that is in the log may still be behind the loss. Its epoch shows that.
		if from != p.committed.Offset {
			p.rewind, p.epoch = from, -1
		}
	}
	p.truncate(start)

	// A partition without a commit looks new, so nobody would notice if its messages expired.
	if p.progress.End() < 0 {
		p.progress.Truncate(start)
	}
}

// truncate records where the log starts, and reports messages that the group may have missed.
func (p *partition) truncate(start int64) {
	if start <= 0 {
		return
	}
	isNew := p.progress.End() < 0
	if isNew && p.stored == nil {
		p.log.Warn("the group has no committed offset and retention has removed earlier messages; "+
			"if the group is not new, its offsets have expired and it may have missed events",
			"first offset", start)
	}
	hasMissed := isNew && p.stored != nil && p.stored.Unhandled < start
	if p.progress.Truncate(start) || hasMissed {
		const cause = "the topic's retention has removed messages that were not handled"
		p.log.Error(cause, "first offset", start)
		p.env.ReportLoss(p.topic, cause)
	}
}

// source names the partition among the consumer's positions.
func (at place) source() string { return fmt.Sprint("kafka/", at.topic, "/", at.number) }

// position returns what the store keeps for the time when the group's offsets have expired.
func (p *partition) position() (_ consumed.Position, isKnown bool) {
	c, _ := p.handled(0)
	return consumed.Position{Unhandled: c.Offset}, c.Offset >= 0
}

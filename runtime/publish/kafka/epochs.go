package outboxkafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findLoss returns the loss of messages that a fetch reveals, and reports it, or returns nil.
func (p *partition) findLoss(
	ctx context.Context, client *kgo.Client, f kgo.FetchPartition, breaks uint64,
) *kgo.ErrDataLoss {
	loss := p.resetIn(f)
	if loss == nil {
		loss = p.checkEpoch(ctx, client, f)
	}
	if loss == nil {
		loss = p.checkSamples(ctx, client, f, breaks)
	}
	if loss != nil {
		p.log.Error("the group's offset is not in the log: it is from another cluster or topic, "+
			"or brokers have lost messages; reading from an earlier offset",
			"offset", loss.ConsumedTo, "first offset", loss.ResetTo)
		p.env.ReportLoss(p.topic, lostByBrokers)
	}
	return loss
}

// resetIn returns the loss for which the client has gone back, or nil. The client does not report
// every loss: if its first fetch from an offset is out of range, it goes back silently.
func (p *partition) resetIn(f kgo.FetchPartition) *kgo.ErrDataLoss {
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](f.Err); ok {
		return loss
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rewind < 0 && len(f.Records) > 0 && f.Records[0].Offset < p.expected {
		return &kgo.ErrDataLoss{
			ConsumedTo: p.expected, ResetTo: f.Records[0].Offset, ResetToEpoch: -1,
		}
	}
	return nil
}

// checkEpoch returns a loss if a fetch has a record of a new leader, whose log lacks messages that
// the group has read. The client checks only the offset from which it fetches. The group has read
// further than that if its commit has metadata, or if the log is being read again.
func (p *partition) checkEpoch(
	ctx context.Context, client *kgo.Client, f kgo.FetchPartition,
) *kgo.ErrDataLoss {
	p.mu.Lock()
	epoch, read := p.epoch, max(p.progress.End(), p.expected)
	isIgnored := p.rewind >= 0
	p.mu.Unlock()
	if isIgnored || epoch < 0 || read <= f.LogStartOffset {
		return nil
	}

	for _, r := range f.Records {
		if r.LeaderEpoch <= epoch {
			continue
		}
		// The new leader may have begun before this record, if the fetch starts with it.
		began := r.Offset
		if r == f.Records[0] {
			began = min(began, endOfEpoch(ctx, client, p.place, epoch, began))
		}
		if began < read {
			return &kgo.ErrDataLoss{ConsumedTo: read, ResetTo: began, ResetToEpoch: epoch}
		}
		break
	}
	return nil
}

// endOfEpoch returns the offset of the first record that a later leader than the epoch's has
// written. It returns otherwise if the brokers do not say.
func endOfEpoch(
	ctx context.Context, client *kgo.Client, at place, epoch int32, otherwise int64,
) int64 {
	ctx, cancel := context.WithTimeout(ctx, boundsTimeout)
	defer cancel()
	asked := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	asked.Partition, asked.LeaderEpoch = at.number, epoch
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = -1 // a consumer's
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: at.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{asked},
	}}

	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return otherwise
	}
	for _, topic := range answer.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode == 0 && p.EndOffset >= 0 {
				return p.EndOffset
			}
		}
	}
	return otherwise
}

package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Lag returns the number of messages after the group's committed offsets, in all partitions of its
// topics. It asks the brokers, so it also covers partitions that are paused or assigned to other
// members. Unless Run is running, it connects for each call.
func (s *subscriber) Lag(ctx context.Context) (int64, error) {
	if client := s.client.Load(); client != nil {
		return s.measureLag(ctx, client, client.GetConsumeTopics())
	}
	if s.topics == nil {
		return 0, errors.New("outboxkafka: lag: the consumer has no topics")
	}

	// A client without topics does not join its group, and so takes no partitions.
	client, err := kgo.NewClient(slices.Concat(s.options, []kgo.Opt{kgo.ConsumeTopics()})...)
	if err != nil {
		return 0, fmt.Errorf("outboxkafka: lag: %w", err)
	}
	defer client.Close()
	return s.measureLag(ctx, client, s.topics)
}

func (s *subscriber) measureLag(
	ctx context.Context, client *kgo.Client, topics []string,
) (lag int64, err error) {
	began := time.Now()
	partitions, err := partitionsOfTopics(ctx, client, topics)
	if err != nil {
		return 0, fmt.Errorf("outboxkafka: lag: %w", markCredentials(err))
	}
	committed, err := committedOffsets(ctx, client)
	if err != nil {
		return 0, fmt.Errorf("outboxkafka: lag: %w", markCredentials(err))
	}
	starts := listOffsets(ctx, client, partitions, logStart)
	ends := listOffsets(ctx, client, partitions, logEnd)
	if min(len(starts), len(ends)) < len(partitions) {
		return 0, errors.New("outboxkafka: lag: a partition's leader did not respond")
	}
	for at, end := range ends {
		acknowledged := max(starts[at], committed[at])
		lag += max(0, end-acknowledged)
		p, _ := s.progress.LoadOrStore(at, new(broker.Progress))
		p.(*broker.Progress).Observe(began, acknowledged, end)
	}
	return lag, nil
}

// CaughtUp returns a time before which the group has committed every message, according to the
// calls of Lag so far. It returns zero if there is no such time yet.
func (s *subscriber) CaughtUp() time.Time {
	var times []time.Time
	for _, p := range s.progress.Range {
		times = append(times, p.(*broker.Progress).CaughtUp())
	}
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}

func partitionsOfTopics(
	ctx context.Context, client *kgo.Client, topics []string,
) (all []*partition, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would select every topic
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.Topics {
		if topic.ErrorCode != kerr.UnknownTopicOrPartition.Code { // it may be created later
			err = cmp.Or(err, kerr.ErrorForCode(topic.ErrorCode))
		}
		for _, p := range topic.Partitions {
			all = append(all, &partition{place: place{*topic.Topic, p.Partition}})
		}
	}
	return all, err
}

func committedOffsets(ctx context.Context, client *kgo.Client) (map[place]int64, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group, _ = client.OptValue(kgo.ConsumerGroup).(string)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	offsets, code := map[place]int64{}, response.ErrorCode
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			offsets[place{topic.Topic, p.Partition}], code = p.Offset, cmp.Or(code, p.ErrorCode)
		}
	}
	return offsets, kerr.ErrorForCode(code)
}

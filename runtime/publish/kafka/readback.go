package outboxkafka

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var _ outbox.PositionReader = (*publisher)(nil)

// A position's Log is this prefix and the topic's id in hex, if the brokers give topics an id. It
// is a stored format.
const logPrefix = "kafka "

// positions is what all the clients of a publisher share for reading back.
type positions struct {
	// reader has its own connections, because a producer's wait while positions are read.
	reader      *kgo.Client
	connections atomic.Uint64 // that the producers have opened
	topics      sync.Map      // by name, the layout that ReadBack has last seen
}

// layout describes a topic's partitions.
type layout struct {
	log     string
	leaders map[int32]int32 // by partition; negative if there is none
}

func (p *positions) layoutOf(topic string) layout {
	if known, found := p.topics.Load(topic); found {
		return known.(layout)
	}
	return layout{log: logPrefix}
}

// checksumOf uses the event's id, or the payload if the record is in another form.
func checksumOf(r *kgo.Record) uint32 {
	for _, h := range r.Headers {
		if h.Key == "ce_id" {
			return crc32.ChecksumIEEE(h.Value)
		}
	}
	return crc32.ChecksumIEEE(r.Value)
}

// Connections implements outbox.PositionReader.
func (p *publisher) Connections(string) uint64 { return 1 + p.positions.connections.Load() }

// ReadBack implements outbox.PositionReader. It needs the right to read the topic.
func (p *publisher) ReadBack(
	ctx context.Context, topic string, at []outbox.BrokerPosition,
) []error {
	found, err := readLayout(ctx, p.positions.reader, topic)
	if err != nil {
		return slices.Repeat([]error{readBackError(topic, err)}, len(at))
	}
	p.positions.topics.Store(topic, found)

	byPartition := map[int32][]int{}
	for n, position := range at {
		if strings.HasPrefix(position.Log, logPrefix) {
			byPartition[position.Partition] = append(byPartition[position.Partition], n)
		}
	}

	errs := make([]error, len(at))
	var reads sync.WaitGroup
	for number, places := range byPartition {
		reads.Go(func() {
			slices.SortFunc(places,
				func(a, b int) int { return cmp.Compare(at[a].Offset, at[b].Offset) })
			log := logReader{client: p.positions.reader, place: place{topic, number}, layout: found}
			for _, n := range places {
				errs[n] = readBackError(topic, log.readBack(ctx, at[n]))
			}
		})
	}
	reads.Wait()
	return errs
}

func readLayout(ctx context.Context, client *kgo.Client, name string) (layout, error) {
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return layout{}, err
	} else if len(answer.Topics) == 0 {
		return layout{}, kerr.UnknownTopicOrPartition
	} else if err := kerr.ErrorForCode(answer.Topics[0].ErrorCode); err != nil {
		return layout{}, err
	}

	found := layout{log: logPrefix, leaders: map[int32]int32{}}
	if id := answer.Topics[0].TopicID; id != [16]byte{} {
		found.log += hex.EncodeToString(id[:])
	}
	for _, partition := range answer.Topics[0].Partitions {
		found.leaders[partition.Partition] = partition.Leader
	}
	return found, nil
}

// logReader reads one partition's positions, in ascending order.
type logReader struct {
	client *kgo.Client
	place
	layout
	records []*kgo.Record // of the last fetch, which may have the next position too

	start, end int64
	hasBounds  bool // they are read only if a record is missing
}

// errNothingFetched follows a fetch that a quota has delayed, among others.
var errNothingFetched = errors.New("the broker has returned no record")

func (l *logReader) readBack(ctx context.Context, at outbox.BrokerPosition) error {
	leader, exists := l.leaders[l.number]
	hasOtherID := at.Log != logPrefix && l.log != logPrefix && at.Log != l.log
	missing := outbox.ErrPositionLost
	switch {
	case !exists: // a topic cannot lose partitions
		return outbox.ErrTopicReplaced
	case leader < 0:
		return kerr.LeaderNotAvailable
	case hasOtherID:
		missing = outbox.ErrTopicReplaced
	}

	offset := int64(at.Offset)
	isInLog, err := l.seek(ctx, leader, offset)
	switch {
	case err != nil:
		return err
	case len(l.records) > 0 && l.records[0].Offset == offset:
		if checksumOf(l.records[0]) == at.Checksum {
			return nil
		}
		return missing
	case hasOtherID, !isInLog && offset >= l.end:
		return missing
	}
	return nil // retention or compaction has removed it
}

// seek leaves the records from an offset on in l.records, if the offset is within the log's bounds.
func (l *logReader) seek(ctx context.Context, leader int32, offset int64) (isInLog bool, _ error) {
	l.records = slices.DeleteFunc(l.records, func(r *kgo.Record) bool { return r.Offset < offset })
	if len(l.records) > 0 {
		return true, nil
	}

	if !l.hasBounds {
		err := l.fetch(ctx, leader, offset, 0)
		if !errors.Is(err, kerr.OffsetOutOfRange) && !errors.Is(err, errNothingFetched) {
			return true, err
		}
		if err := l.readBounds(ctx); err != nil {
			return false, err
		}
	}
	if offset < l.start || offset >= l.end {
		return false, nil
	}
	// Another producer may have reached the offset since the first fetch.
	return true, l.fetch(ctx, leader, offset, fetchWait)
}

// readBounds is needed because a fetch cannot tell the log's end from a high watermark that is
// behind. A new leader reports the end only once its high watermark has caught up.
func (l *logReader) readBounds(ctx context.Context) error {
	asked := []*partition{{place: l.place}}
	start, hasStart := listOffsets(ctx, l.client, asked, logStart)[l.place]
	end, hasEnd := listOffsets(ctx, l.client, asked, logEnd)[l.place]
	if !hasStart || !hasEnd {
		return kerr.OffsetNotAvailable
	}
	l.start, l.end, l.hasBounds = start, end, true
	return nil
}

// fetchWait is for a record that must exist, which a broker may have to load from remote storage.
const fetchWait = time.Second

// fetchByName is a request that names its topic, because some brokers give topics no id.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return 12 }

// fetch reads the batch that has an offset, or else the next one. After compaction, that batch may
// have no record from the offset on.
func (l *logReader) fetch(
	ctx context.Context, leader int32, offset int64, wait time.Duration,
) error {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset = l.number, offset
	asked.PartitionMaxBytes = 1 // a broker always returns the first batch
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxWaitMillis = 1, int32(wait.Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: l.topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
	}
	response, err := l.client.Broker(int(leader)).RetriableRequest(ctx, fetchByName{request})
	if err != nil {
		return err
	}

	answer := response.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return err
	} else if len(answer.Topics) == 0 || len(answer.Topics[0].Partitions) == 0 {
		return errNothingFetched
	}
	batches := &answer.Topics[0].Partitions[0]
	fetched, _ := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: offset, KeepControlRecords: true},
		batches, decompressor, nil)
	if l.records = fetched.Records; fetched.Err == nil && len(batches.RecordBatches) == 0 {
		return errNothingFetched
	}
	return fetched.Err
}

var decompressor = kgo.DefaultDecompressor()

// readBackError marks err as outbox.PositionReader requires.
func readBackError(topic string, err error) error {
	switch {
	case err == nil, isAny(err, []error{outbox.ErrPositionLost, outbox.ErrTopicReplaced}):
		return err
	case isAny(err, forbidden):
		return fmt.Errorf("%w: %w", outbox.ErrReadDenied, err)
	}

	err = fmt.Errorf("read back the last event of %q: %w", topic, err)
	isNetworks := !errors.As(err, new(*kerr.Error)) && !errors.Is(err, errNothingFetched)
	isLeaders := kerr.IsRetriable(err) &&
		!isAny(err, []error{kerr.UnknownTopicOrPartition, kerr.CorruptMessage})
	if isNetworks || isLeaders {
		return outbox.Unreachable(markCredentials(err))
	}
	return err // the publish reports a missing topic or a refused login
}

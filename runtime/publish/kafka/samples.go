package outboxkafka

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A broker that returns with all its older files, as from a snapshot of its disk, uses its leader
// epochs again, so no epoch shows the loss. The group's commits have gone back with the log, and so
// only a running member is ahead. After a broken connection, it reads some records again.

const (
	sampleInterval = 10 * time.Second
	maxSamples     = 60
)

// breakCounter is a hook that counts the requests that a broken connection has ended.
type breakCounter struct{ atomic.Uint64 }

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (c *breakCounter) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	if err := e2e.Err(); err != nil && !errors.Is(err, context.Canceled) {
		c.Add(1)
	}
}

// sample identifies a record. An event that is published again has another time.
type sample struct {
	offset   int64
	time     int64
	checksum uint32
}

func sampleOf(r *kgo.Record) sample {
	return sample{r.Offset, r.Timestamp.UnixMilli(), checksumOf(r)}
}

// samples has a partition's first and last record, and some between. It belongs to the poll loop.
type samples struct {
	list      []sample  // in the order of their offsets
	begunAt   time.Time // when the last sample was appended, rather than replaced
	confirmed uint64    // the count of breaks before the samples were last known to be in the log
}

func (s *samples) add(records []*kgo.Record) {
	if len(s.list) == 0 {
		s.list = append(s.list, sampleOf(records[0]))
	}
	last := sampleOf(records[len(records)-1])
	switch {
	case last.offset <= s.list[len(s.list)-1].offset: // the log is being read again
	case time.Since(s.begunAt) < sampleInterval:
		s.list[len(s.list)-1] = last
	default:
		s.list, s.begunAt = append(s.list, last), time.Now()
	}
	if len(s.list) > maxSamples {
		s.list = slices.Delete(s.list, 1, 2)
	}
}

// checkSamples returns a loss if the records before a fetch are no longer those that the member has
// read. If it cannot read them, it tries again with the next fetch.
func (p *partition) checkSamples(
	ctx context.Context, client *kgo.Client, f kgo.FetchPartition, breaks uint64,
) *kgo.ErrDataLoss {
	s := &p.samples
	if len(f.Records) == 0 {
		return nil
	}

	if len(s.list) > 0 && breaks != s.confirmed {
		read := s.list[len(s.list)-1].offset + 1
		kept, err := s.findEnd(ctx, client, p.place, max(0, f.LogStartOffset))
		if err != nil {
			return nil
		} else if kept < read {
			return &kgo.ErrDataLoss{ConsumedTo: read, ResetTo: kept, ResetToEpoch: -1}
		}
	}
	s.confirmed = breaks
	s.add(f.Records)
	return nil
}

// findEnd returns the offset after the last sample that the log still has, or else the log's start.
func (s *samples) findEnd(
	ctx context.Context, client *kgo.Client, at place, start int64,
) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*boundsTimeout)
	defer cancel()
	found, err := readLayout(ctx, client, at.topic)
	if err != nil {
		return 0, err
	}

	log := logReader{client: client, place: at, layout: found}
	for _, want := range slices.Backward(s.list) {
		if want.offset < start {
			break
		}
		switch err := log.fetch(ctx, found.leaders[at.number], want.offset, fetchWait); {
		case errors.Is(err, kerr.OffsetOutOfRange):
			continue
		case err != nil:
			return 0, err
		}

		isCompacted := len(log.records) == 0 || log.records[0].Offset > want.offset
		if isCompacted || sampleOf(log.records[0]) == want {
			return want.offset + 1, nil
		}
	}
	return start, nil
}

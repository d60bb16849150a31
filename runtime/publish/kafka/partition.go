package outboxkafka

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// maxWaiting is how many messages of a partition may be in memory since they were nacked, and
	// about how many since they wait for those.
	maxWaiting = 1000
	// maxFetched is how many records of a partition may be read ahead before it is paused.
	maxFetched = 4000
)

// partition is the subscribe.Source of one that is assigned to a member. The client's records come
// in by receive, and go out by Fetch.
type partition struct {
	place
	log        *slog.Logger
	env        env.Env            // receives the losses
	stored     *consumed.Position // when it was assigned, if the store had one
	subscriber *subscribe.Subscriber
	room       int                // bytes of blocked successors that stay in memory; 0 for any
	scheme     string             // prefixes commit metadata; see Subscriber.KeyScheme
	cancel     context.CancelFunc // begins its end
	commitSoon chan<- struct{}    // the member's
	ended      chan struct{}      // closed once nothing of it is being handled any more
	changed    chan struct{}      // has an element if Fetch may find something

	samples samples

	hasDecoder bool
	decoded    map[*kgo.Record]decodedRecord // belongs to Fetch
	readsAll   bool                          // leaves no successors in the log; belongs to Fetch

	mu        sync.Mutex
	progress  *progress.Partition
	fetched   []kgo.FetchPartition // read by the client, in order
	waiting   []retry              // by due
	newFirst  bool                 // new messages have their turn
	full      bool                 // it was logged that nothing is read since too much waits
	rewind    int64                // where the client has to read again, or -1
	epoch     int32                // the greatest of a leader whose record was received
	expected  int64                // the offset that the client should fetch next
	fitted    bool                 // the commit has been checked against the log's bounds
	committed commit
	// uncommitted is how many messages were handled since then, and redelivered how many of the
	// next ones may have been delivered to a member that has died since.
	uncommitted, redelivered int
}

// retry is a message that was nacked.
type retry struct {
	receipt
	due time.Time
}

func newPartition(
	at place, from kmsg.OffsetFetchResponseGroupTopicPartition, log *slog.Logger,
) *partition {
	p := &partition{
		place: at, log: log.With("topic", at.topic, "partition", at.number),
		ended: make(chan struct{}), changed: make(chan struct{}, 1),
		rewind: -1, expected: from.Offset, epoch: from.LeaderEpoch, redelivered: maxRedelivered,
	}
	p.committed.Epoch, p.committed.Offset = from.LeaderEpoch, from.Offset
	if from.Metadata != nil {
		p.committed.metadata = *from.Metadata
	}
	return p.withScheme("")
}

// withScheme resumes from the commit. It ignores the metadata of another key scheme, in which
// pending messages would look handled.
func (p *partition) withScheme(scheme string) *partition {
	metadata, same := strings.CutPrefix(p.committed.metadata, scheme)
	if !same {
		metadata = ""
	}
	p.scheme, p.progress = scheme, progress.Resume(p.committed.Offset, metadata, maxWaiting)
	return p
}

// after returns what follows p, which has ended, once brokers have lost messages: the client reads
// from loss.ResetTo on, but has to go back to what was not handled before.
func (p *partition) after(loss *kgo.ErrDataLoss, log *slog.Logger) *partition {
	c, _ := p.handled(progress.MaxMetadata)
	next := newPartition(p.place, kmsg.OffsetFetchResponseGroupTopicPartition{
		Offset: c.Offset, LeaderEpoch: loss.ResetToEpoch, Metadata: &c.metadata,
	}, log).withScheme(p.scheme)
	next.fitted, next.env = true, p.env
	next.progress.Cut(loss.ResetTo)
	next.rewind, _ = next.progress.Commit()
	return next
}

// end waits for the partitions' running handlers and starts no new ones.
func end(partitions []*partition) {
	for _, p := range partitions {
		p.cancel()
	}
	for _, p := range partitions {
		<-p.ended
	}
}

// signal has Fetch look again.
func (p *partition) signal() { waits.Signal(p.changed) }

// receive takes what the client has read.
func (p *partition) receive(f kgo.FetchPartition) {
	defer p.signal()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.fitted && len(f.Records) > 0 {
		p.fit(max(0, f.LogStartOffset), f.HighWatermark)
	}
	if p.rewind < 0 && len(f.Records) > 0 {
		last := f.Records[len(f.Records)-1]
		p.expected = last.Offset + 1
		p.epoch = max(p.epoch, last.LeaderEpoch)
		p.fetched = append(p.fetched, f)
	}
}

// readAgain returns from where the client has to read again, if it has to. Until it is called,
// nothing is received: it would come twice. With the epoch, the client notices a later loss.
func (p *partition) readAgain() (from kgo.EpochOffset, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from = kgo.EpochOffset{Epoch: p.epoch, Offset: p.rewind}
	p.rewind = -1
	if from.Offset >= 0 {
		p.expected = from.Offset
	}
	return from, from.Offset >= 0
}

// hasEnough reports whether the client should pause the partition, or keep it paused.
func (p *partition) hasEnough(paused bool, maxBytes int) bool {
	records, size := p.readAhead()
	if paused {
		return records > maxFetched/2 || size > maxBytes/2
	}
	return records > maxFetched || size > maxBytes
}

// readAhead returns the number and size of the records that have not been delivered.
func (p *partition) readAhead() (records, size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.fetched {
		records += len(f.Records)
		for _, r := range f.Records {
			size += len(r.Value)
		}
	}
	return records, size
}

// AckWait implements subscribe.Source.
func (p *partition) AckWait() time.Duration { return 0 }

// Fetch implements subscribe.Source.
func (p *partition) Fetch(ctx context.Context, n int, deliver func(*subscribe.Delivery)) error {
	if broker.RetriesOnly(ctx) {
		p.mu.Lock()
		receipts := p.takeDue(n, nil)
		p.mu.Unlock()
		for _, r := range receipts {
			deliver(r.delivery())
		}
		return nil
	}
	p.readsAll = broker.WantsSuccessors(ctx)
	for {
		outage := p.decodeAhead(ctx, n)
		receipts, due := p.take(n)
		for _, r := range receipts {
			deliver(r.delivery())
		}
		if len(receipts) > 0 {
			return nil
		}
		if outage != nil {
			return outage
		}
		select {
		case <-p.changed:
		case <-due:
		case <-ctx.Done():
			return nil
		}
	}
}

// take returns up to n messages: in turn those that come again first, or new ones. If there are
// none, the next one comes again when due has an element.
func (p *partition) take(n int) (all []receipt, due <-chan time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rewindIfNeeded()
	if p.newFirst = !p.newFirst; p.newFirst {
		all = p.takeNew(n, nil)
	}
	all = p.takeNew(n, p.takeDue(n, all))
	p.rewindIfNeeded() // a pass that has just finished may have delayed the next one
	if len(all) == 0 && len(p.waiting) > 0 {
		due = time.After(time.Until(p.waiting[0].due))
	}
	return all, due
}

// takeDue adds the retries that are due, until there are n messages.
func (p *partition) takeDue(n int, all []receipt) []receipt {
	for len(all) < n && len(p.waiting) > 0 && time.Until(p.waiting[0].due) <= 0 {
		all = append(all, p.waiting[0].receipt)
		p.waiting[0] = retry{}
		p.waiting = p.waiting[1:]
	}
	return all
}

func (p *partition) rewindIfNeeded() {
	if offset, ok := p.progress.Rewind(); ok {
		p.rewind, p.fetched = offset, nil
	}
}

// takeNew adds messages that have never been handed out, until there are n.
func (p *partition) takeNew(n int, all []receipt) []receipt {
	for len(all) < n && len(p.fetched) > 0 && !p.isFull() && !p.awaitsDecoder() {
		r := p.nextRecord()
		if r.Attrs.IsControl() {
			p.progress.Skip(r.Offset)
			continue
		}
		event, err := p.eventOf(r)
		key := progress.KeyOf(r.Key, r.Offset)
		if err == nil || p.scheme != "" { // other producers may give the record another key
			key = p.progress.Choose(r.Offset, progress.KeyOf([]byte(event.Key), r.Offset), key)
		}
		if p.readsAll {
			p.progress.SetRoom(math.MaxInt)
		} else if p.room > 0 {
			p.progress.SetRoom(min(maxWaiting, p.room/(1+len(r.Value))))
		}
		if p.progress.Read(r.Offset, key) {
			all = append(all, receipt{
				partition: p, event: event, err: err, offset: r.Offset, key: key, attempt: 1,
				again: p.redelivered > 0, at: r.Timestamp,
			})
			p.redelivered--
		}
	}
	return all
}

// isFull reports whether nothing may be read, and logs when that begins.
func (p *partition) isFull() bool {
	full := len(p.waiting) >= maxWaiting
	if full && !p.full {
		p.log.Error("too many messages have failed or have an unknown version; " +
			"nothing more is read from the partition until some are handled")
	}
	p.full = full || p.full && len(p.waiting) > maxWaiting/2
	return full
}

// nextRecord removes the first record of those that are fetched. It logs what is missing before it.
func (p *partition) nextRecord() *kgo.Record {
	f := &p.fetched[0]
	p.truncate(f.LogStartOffset)
	f.LogStartOffset = 0
	r := f.Records[0]
	if f.Records = f.Records[1:]; len(f.Records) == 0 {
		p.fetched = p.fetched[1:]
	}
	return r
}

// handled returns what is to be committed, if something is.
func (p *partition) handled(maxMetadata int) (c commit, changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Epoch = p.epoch
	c.Offset, c.metadata = p.progress.CommitWithin(maxMetadata - len(p.scheme))
	if c.metadata != "" {
		c.metadata = p.scheme + c.metadata
	}
	return c, c.Offset >= 0 && c != p.committed
}

// confirm notes what was committed.
func (p *partition) confirm(c commit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.committed, p.uncommitted = c, 0
}

package outboxkafka

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// member is a member of a group, for one call of Run.
type member struct {
	decoders map[string]subscribe.Decoder
	ctx      context.Context // of Run
	stop     context.CancelCauseFunc
	parts    *subscribe.Subscriber
	log      *slog.Logger
	// maxHeld is Config.MaxHeldBytes. A quarter as much again is read ahead.
	maxHeld int

	mu         sync.Mutex
	partitions map[place]*partition // that are assigned to it

	joins             joinWatch
	breaks            breakCounter
	hasLostPartitions atomic.Bool

	commitSoon  chan struct{} // has an element if the next commit is not to wait for its time
	committing  waits.Mutex   // orders commits
	commitError string        // of the last one, which is logged once
	maxMetadata int           // lowered when brokers refuse a commit's metadata
	reported    map[place]trouble
}

// trouble is the last error of a partition.
type trouble struct {
	text  string
	since time.Time
}

// errTopicDeleted ends a member, since its client would never read another topic of the same name.
var errTopicDeleted = errors.New("a topic was deleted")

// unknownIDTimeout is how long brokers may take to learn the id of a new topic. After that time,
// the member assumes that the topic was deleted.
const unknownIDTimeout = 5 * time.Second

// place names a partition.
type place struct {
	topic  string
	number int32
}

// maxFetchBytes limits a broker's response, before decompression. The client's default is 50 MiB.
const maxFetchBytes = 2 << 20

// clientOptions puts what a member needs around the user's options.
func (m *member) clientOptions(options []kgo.Opt, drainTimeout time.Duration) []kgo.Opt {
	return noticeNewPartitions(slices.Concat(impatient, []kgo.Opt{
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxBytes(maxFetchBytes),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.RebalanceTimeout(time.Minute + drainTimeout), // while partitions drain
	}, options, []kgo.Opt{
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()),
		// If an offset is not in the log, only the log's start is sure to skip nothing. The
		// client's default goes to the end if a commit without a leader epoch is beyond it.
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),

		kgo.KeepRetryableFetchErrors(), // to report them, such as a missing topic
		kgo.KeepControlRecords(),       // to commit past transaction markers
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), // so that no record comes after its partition is gone
		kgo.OnOffsetsFetched(m.assigned),
		kgo.OnPartitionsRevoked(m.revoked),
		kgo.OnPartitionsLost(m.lost),
		kgo.WithHooks(&m.joins, &m.breaks),
	}))
}

// metadataAge is how often a consumer asks for its topics' partitions. The client's default is five
// minutes, and nothing else tells a group that partitions were added.
const metadataAge = 10 * time.Second

// noticeNewPartitions puts kgo.MetadataMaxAge before a consumer's options, which can override it.
// The client refuses an age below kgo.MetadataMinAge, so the age is doubled until it is accepted.
func noticeNewPartitions(options []kgo.Opt) []kgo.Opt {
	for age := metadataAge; age < 5*time.Minute; age *= 2 {
		all := slices.Concat([]kgo.Opt{kgo.MetadataMaxAge(age)}, options)
		if kgo.ValidateOpts(all...) == nil {
			return all
		}
	}
	return options
}

// all returns the partitions that are assigned to the member.
func (m *member) all() []*partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.partitions))
}

// find returns a partition, or nil if it is not assigned to the member.
func (m *member) find(at place) *partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.partitions[at]
}

// assigned begins with partitions, from where the group has committed.
func (m *member) assigned(
	ctx context.Context, client *kgo.Client, fetched *kmsg.OffsetFetchResponse,
) error {
	var partitions []*partition
	stored := m.positions().Read(ctx)
	for _, group := range fetched.Groups {
		for _, topic := range group.Topics {
			for _, from := range topic.Partitions {
				at := place{topic.Topic, from.Partition}
				if from.ErrorCode == 0 {
					p := newPartition(at, from, m.log).withScheme(m.parts.KeyScheme(at.topic))
					p.env = env.From(m.ctx)
					if position, ok := stored[at.source()]; ok {
						p.stored = &position
					}
					partitions = append(partitions, p)
				}
			}
		}
	}
	checkBounds(ctx, client, partitions)
	for _, p := range partitions {
		m.begin(p)
	}
	return nil
}

// begin handles a partition until it is taken away, or the member ends.
func (m *member) begin(p *partition) {
	if before := m.find(p.place); before != nil {
		end([]*partition{before})
	}
	ctx, cancel := context.WithCancel(m.ctx)
	p.cancel, p.commitSoon, p.subscriber = cancel, m.commitSoon, m.parts
	p.hasDecoder = m.decoders[p.topic] != nil
	p.room = max(1, m.maxHeld/16)
	m.mu.Lock()
	m.partitions[p.place] = p
	m.mu.Unlock()
	m.positions().Track(p.source(), p.position)
	go func() {
		defer close(p.ended)
		if err := m.parts.RunPart(ctx, p); err != nil {
			m.stop(err)
		}
	}()
}

// revoked finishes what is being handled of partitions that move to other members, and commits.
func (m *member) revoked(_ context.Context, client *kgo.Client, lost map[string][]int32) {
	partitions := m.these(lost)
	end(partitions)
	m.commit(client, partitions)
	m.forget(client, lost)
}

// lost does the same for partitions that others may have by now: nothing can be committed.
func (m *member) lost(_ context.Context, client *kgo.Client, lost map[string][]int32) {
	partitions := m.these(lost)
	end(partitions)
	m.forget(client, lost)
	m.hasLostPartitions.Store(len(partitions) > 0) // the next poll has the reason
}

// these returns those of the named partitions that the member has begun with.
func (m *member) these(named map[string][]int32) []*partition {
	isOther := func(p *partition) bool { return !slices.Contains(named[p.topic], p.number) }
	return slices.DeleteFunc(m.all(), isOther)
}

func (m *member) forget(client *kgo.Client, named map[string][]int32) {
	client.ResumeFetchPartitions(named) // or they would be paused when they are back
	m.release(m.these(named))
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.partitions, func(at place, _ *partition) bool {
		return slices.Contains(named[at.topic], at.number)
	})
}

func (m *member) positions() *consumed.Keeper { return env.From(m.ctx).Positions }

// release saves the positions of partitions that have ended.
func (m *member) release(partitions []*partition) {
	var sources []string
	for _, p := range partitions {
		sources = append(sources, p.source())
	}
	m.positions().Release(m.ctx, sources...)
}

// waitForBrokers returns once one answers, or the member ends. Until then the client would not
// report an error.
func (m *member) waitForBrokers(client *kgo.Client) {
	for failures := 1; ; failures++ {
		err := client.Ping(m.ctx)
		if err == nil || m.ctx.Err() != nil {
			return
		}
		pause := waits.Backoff(failures, 100*time.Millisecond, 5*time.Second)
		m.log.Warn("no broker can be reached", "error", err, "pause", pause)
		waits.Sleep(m.ctx, pause)
	}
}

// pollWait is how long a partition may wait until it is paused, resumed or read again.
const pollWait = 100 * time.Millisecond

// poll passes on what the client reads, until the member ends. Partitions do not change between a
// poll and AllowRebalance.
func (m *member) poll(client *kgo.Client) {
	rebalance, _ := client.OptValue(kgo.RebalanceTimeout).(time.Duration) // blocks polling
	loop := waits.Watch(m.ctx, "Kafka poll loop", 2*rebalance+time.Minute)
	defer loop.Done()
	for m.ctx.Err() == nil {
		loop.Beat()
		ctx, cancel := context.WithTimeout(m.ctx, pollWait)
		fetches := client.PollFetches(ctx)
		cancel()
		fetches.EachPartition(func(f kgo.FetchTopicPartition) { m.receive(client, f) })
		m.steer(client)
		client.AllowRebalance()
	}
}

func (m *member) receive(client *kgo.Client, f kgo.FetchTopicPartition) {
	at := place{f.Topic, f.Partition}
	if f.Err != nil {
		m.report(at, f.Err)
	} else {
		delete(m.reported, at)
	}
	p := m.find(at)
	if p == nil {
		return
	}
	if loss := p.findLoss(m.ctx, client, f.FetchPartition, m.breaks.Load()); loss != nil {
		end([]*partition{p}) // since the offsets of what is lost are given to others
		p = p.after(loss, m.log)
		m.begin(p)
	}
	p.receive(f.FetchPartition)
}

// report logs an error of the client once. Most come again until somebody mends the cause.
func (m *member) report(at place, err error) {
	known := m.reported[at]
	switch {
	case errors.As(err, new(*kgo.ErrGroupSession)) && m.hasLostPartitions.Load():
		m.log.Warn("the group's session was lost; rejoining on new connections", "error", err)
		m.stop(errSessionLost)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		// Nothing came in time.
	case known.text != err.Error():
		m.reported[at] = trouble{err.Error(), time.Now()}
		m.log.Warn("reading from Kafka failed",
			"topic", at.topic, "partition", at.number, "error", err)
	case errors.Is(err, kerr.UnknownTopicID) && time.Since(known.since) > unknownIDTimeout:
		m.log.Warn("a topic was deleted; rejoining the group in case it has been recreated",
			"topic", at.topic)
		m.stop(errTopicDeleted)
	}
}

// steer has the client read as much of each partition as it can take, and from where it wants.
func (m *member) steer(client *kgo.Client) {
	offsets := offsets{}
	paused := client.PauseFetchPartitions(nil) // which it does not forget by itself
	pause, resume := map[string][]int32{}, map[string][]int32{}
	all, total := m.all(), m.readAhead()
	for _, p := range all {
		_, own := p.readAhead()
		maxBytes := max(m.maxHeld/4-(total-own), m.maxHeld/4/len(all))
		if from, ok := p.readAgain(); ok {
			offsets.add(p.place, from)
		}
		switch before := slices.Contains(paused[p.topic], p.number); {
		case p.hasEnough(before, maxBytes) == before:
		case before:
			resume[p.topic] = append(resume[p.topic], p.number)
		default:
			pause[p.topic] = append(pause[p.topic], p.number)
		}
	}
	client.SetOffsets(offsets)
	if len(pause) > 0 {
		client.PauseFetchPartitions(pause)
	}
	if len(resume) > 0 {
		client.ResumeFetchPartitions(resume)
	}
}

// readAhead returns the size of the records that have not been delivered.
func (m *member) readAhead() (total int) {
	for _, p := range m.all() {
		_, size := p.readAhead()
		total += size
	}
	return total
}

// offsets are by topic and partition.
type offsets map[string]map[int32]kgo.EpochOffset

func (o offsets) add(at place, offset kgo.EpochOffset) {
	if o[at.topic] == nil {
		o[at.topic] = map[int32]kgo.EpochOffset{}
	}
	o[at.topic][at.number] = offset
}

// Package memstore is the outbox in memory that package outboxtest offers.
package memstore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/xid"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store is outboxtest.MemStore, which describes it.
type Store struct {
	parts parts.Store

	mu     sync.Mutex
	seq    int64
	xid    uint64
	open   map[uint64]bool
	shards []memShard
	relays map[outbox.ID]time.Time // the end of each lease
	rows   map[int64]*memRow       // by seq
	order  [][]int64               // committed seqs of each shard, ascending
	dead   []memLetter
	later  []*memRow // delayed events

	enqueued    time.Time           // the latest time at which an event counts as enqueued
	actions     []eventstore.Action // of operators
	unreachable map[outbox.ID][]eventstore.UnreachableTopic
	checkpoints []eventstore.Checkpoint
}

type memShard struct {
	owner outbox.ID
	fence int64
}

type memRow struct {
	eventstore.Item
	due       time.Time // of the next attempt, or of a delayed event; zero for neither
	diedAt    time.Time // of a dead letter that keeps its place
	lastError string
	class     eventstore.ErrorClass // of lastError
	replays   int32
	origin    int64 // the first seq of a replayed dead letter
}

var (
	_ storage.Store       = (*Store)(nil)
	_ eventstore.Operator = (*Store)(nil)
)

// New returns an empty outbox with the given number of shards.
func New(shards int) *Store {
	s := &Store{
		xid: 1, open: map[uint64]bool{}, shards: make([]memShard, shards),
		relays: map[outbox.ID]time.Time{}, rows: map[int64]*memRow{},
		order: make([][]int64, shards), unreachable: map[outbox.ID][]eventstore.UnreachableTopic{},
	}
	s.parts = parts.Store{Instance: eventstore.NewInstance(), Relay: s, Operator: s, Lister: s}
	return s
}

func (s *Store) insert(r *memRow) {
	s.rows[r.Seq] = r
	at, _ := slices.BinarySearch(s.order[r.Shard], r.Seq)
	s.order[r.Shard] = slices.Insert(s.order[r.Shard], at, r.Seq)
}

func (s *Store) remove(p storage.Position) {
	delete(s.rows, p.Seq)
	if at, found := slices.BinarySearch(s.order[p.Shard], p.Seq); found {
		s.order[p.Shard] = slices.Delete(s.order[p.Shard], at, at+1)
	}
}

// Pending returns the events that are committed and not yet published, in no particular order.
func (s *Store) Pending() []eventstore.Item {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []eventstore.Item
	for _, r := range s.rows {
		out = append(out, r.item())
	}
	return out
}

// CountBacklog implements eventstore.Relay.
func (s *Store) CountBacklog(
	_ context.Context, p storage.CountBacklogParams,
) (storage.CountBacklogResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b storage.CountBacklogResult
	for _, r := range s.rows {
		if !r.diedAt.IsZero() {
			continue
		}
		part := storage.TopicBacklog{
			Topic: r.Topic, Pending: 1, Oldest: time.Since(r.CreatedAt),
		}
		if !r.due.IsZero() {
			part.Retrying = 1
		}
		b.Add(part)
	}
	for _, d := range s.letters() {
		b.Add(storage.TopicBacklog{Topic: d.Topic, DeadLetters: 1})
	}
	for _, r := range s.later {
		b.Add(storage.TopicBacklog{Topic: r.Topic, Delayed: 1})
	}
	b.Pending, b.DeadLetters = min(b.Pending, p.Limit), min(b.DeadLetters, p.Limit)
	b.Delayed = min(b.Delayed, p.Limit)
	return b, nil
}

// item returns a row as reads do.
func (r *memRow) item() eventstore.Item {
	i := r.Item
	i.NotDue = r.due.After(time.Now()) || !r.diedAt.IsZero()
	i.HasFailed = r.lastError != ""
	return i
}

// Parts implements storage.Store.
func (s *Store) Parts() storage.Parts { return &s.parts }

// Listen returns eventstore.ErrUnsupported, because no other process can enqueue.
func (*Store) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}

// Notify returns eventstore.ErrUnsupported.
func (*Store) Notify(context.Context, eventstore.NotifyParams) (eventstore.NotifyResult, error) {
	return eventstore.NotifyResult{}, eventstore.ErrUnsupported
}

// Reset does nothing.
func (*Store) Reset(context.Context, eventstore.ResetParams) (eventstore.ResetResult, error) {
	return eventstore.ResetResult{}, nil
}

// Join implements eventstore.Relay.
func (s *Store) Join(_ context.Context, p eventstore.JoinParams) (eventstore.JoinResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found := s.relays[p.Relay]; found {
		return eventstore.JoinResult{}, errors.New("outboxtest: the relay has already joined")
	}
	s.relays[p.Relay] = time.Now().Add(p.Lease)
	return eventstore.JoinResult{}, nil
}

// Renew implements eventstore.Relay.
func (s *Store) Renew(_ context.Context, p eventstore.RenewParams) (eventstore.RenewResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if !s.relays[p.Relay].After(now) {
		return eventstore.RenewResult{}, eventstore.ErrLeaseLost
	}
	s.relays[p.Relay] = now.Add(p.Lease)
	maps.DeleteFunc(s.relays, func(_ outbox.ID, until time.Time) bool { return !until.After(now) })
	return eventstore.RenewResult{Relays: len(s.relays), Shards: len(s.shards)}, nil
}

// Check implements eventstore.Relay.
func (s *Store) Check(_ context.Context, p eventstore.CheckParams) (eventstore.CheckResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found := s.relays[p.Relay]; !found {
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	}
	now := eventstore.CheckResult{LastSeq: s.seq}
	for _, shard := range s.shards {
		if shard.owner == uuid.Nil {
			now.Free++
		}
	}
	for _, until := range s.relays {
		if until.After(time.Now()) {
			now.Relays++
		}
	}
	return now, nil
}

// Take implements eventstore.Relay.
func (s *Store) Take(_ context.Context, p eventstore.TakeParams) (eventstore.TakeResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var taken []eventstore.Ownership
	for i := range s.shards {
		shard := &s.shards[i]
		holds := slices.ContainsFunc(p.Held,
			func(o eventstore.Ownership) bool { return o.Shard == int32(i) })
		alive := shard.owner != p.Relay && s.relays[shard.owner].After(time.Now())
		if len(taken) == p.Max || holds || alive {
			continue
		}
		suspect := shard.owner != uuid.Nil && shard.owner != p.Relay
		shard.owner, shard.fence = p.Relay, shard.fence+1
		taken = append(taken,
			eventstore.Ownership{Shard: int32(i), Fence: shard.fence, Suspect: suspect})
	}
	return eventstore.TakeResult{Owned: taken}, nil
}

// Release implements eventstore.Relay.
func (s *Store) Release(
	_ context.Context, p eventstore.ReleaseParams,
) (eventstore.ReleaseResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range p.Owned {
		if s.owns(p.Relay, o) {
			s.shards[o.Shard].owner = uuid.Nil
		}
	}
	return eventstore.ReleaseResult{}, nil
}

// Leave implements eventstore.Relay.
func (s *Store) Leave(_ context.Context, p eventstore.LeaveParams) (eventstore.LeaveResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.shards {
		if s.shards[i].owner == p.Relay {
			s.shards[i].owner = uuid.Nil
		}
	}
	delete(s.relays, p.Relay)
	delete(s.unreachable, p.Relay)
	return eventstore.LeaveResult{}, nil
}

func (s *Store) owns(relay storage.ID, o eventstore.Ownership) bool {
	return s.shards[o.Shard].owner == relay && s.shards[o.Shard].fence == o.Fence
}

// Read implements eventstore.Relay.
func (s *Store) Read(_ context.Context, p eventstore.ReadParams) (eventstore.ReadResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	except := set(p.Known)
	var out []eventstore.Item
	for _, read := range p.Shards {
		n := 0
		at, _ := slices.BinarySearch(s.order[read.Shard], read.After+1)
		for _, seq := range s.order[read.Shard][at:] {
			if except[seq] {
				continue
			}
			if n == read.Limit {
				break
			}
			out, n = append(out, s.rows[seq].itemWithin(p.MaxBytes/read.Limit)), n+1
		}
	}
	return eventstore.ReadResult{Items: out}, nil
}

func set(seqs []int64) map[int64]bool {
	m := make(map[int64]bool, len(seqs))
	for _, seq := range seqs {
		m[seq] = true
	}
	return m
}

// ReadDue implements eventstore.Relay.
func (s *Store) ReadDue(
	_ context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	except := set(p.Known)
	var out []eventstore.Item
	for _, read := range p.Shards {
		var due []*memRow
		for _, seq := range s.order[read.Shard] {
			r := s.rows[seq]
			if seq <= read.After && !except[seq] && !r.due.IsZero() && !r.item().NotDue {
				due = append(due, r)
			}
		}
		slices.SortStableFunc(due, func(a, b *memRow) int { return a.due.Compare(b.due) })
		for _, r := range due[:min(len(due), read.Limit)] {
			out = append(out, r.itemWithin(p.MaxBytes/read.Limit))
		}
	}
	return eventstore.ReadDueResult{Items: out}, nil
}

// ReadKeys implements eventstore.Relay.
func (s *Store) ReadKeys(
	_ context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []eventstore.Item
	for _, k := range p.Keys {
		n := 0
		for _, seq := range s.order[k.Shard] {
			r := s.rows[seq]
			if n < k.Limit && seq >= k.From && seq <= k.To && r.Key == k.Key {
				out, n = append(out, r.itemWithin(p.MaxBytes/k.Limit)), n+1
			}
		}
	}
	return eventstore.ReadKeysResult{Items: out}, nil
}

// itemWithin returns the row as a read does: without its payload if that exceeds maxPayload, or if
// the event is not due.
func (r *memRow) itemWithin(maxPayload int) eventstore.Item {
	i := r.item()
	if len(i.Payload) > maxPayload || i.NotDue {
		i.Payload, i.Omitted = nil, len(i.Payload)
	}
	return i
}

// ReadPayloads implements eventstore.Relay.
func (s *Store) ReadPayloads(
	_ context.Context, p eventstore.ReadPayloadsParams,
) (eventstore.ReadPayloadsResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	payloads := map[storage.Position][]byte{}
	for _, at := range p.At {
		if r := s.rows[at.Seq]; r != nil {
			i := r.item()
			payloads[i.Position] = i.Payload
		}
	}
	return eventstore.ReadPayloadsResult{Payloads: payloads}, nil
}

// Watermark implements eventstore.Relay.
func (s *Store) Watermark(
	ctx context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	return xid.Watermark(ctx, memTransactions{s}, p)
}

type memTransactions struct{ *Store }

func (s memTransactions) Mark(context.Context) (xid.Mark, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.xid++
	return xid.Mark{Seq: s.seq, Xid: s.xid}, nil
}

func (s memTransactions) Snapshot(context.Context) (xid.Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return xid.Snapshot{
		Xmax: s.xid + 1, InProgress: slices.Sorted(maps.Keys(s.open)),
	}, nil
}

// Settle implements eventstore.Relay.
func (s *Store) Settle(
	_ context.Context, p eventstore.SettleParams,
) (result eventstore.SettleResult, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mine := map[int32]bool{}
	for _, o := range p.Owned {
		mine[o.Shard] = s.owns(p.Relay, o)
	}
	settled := func(at storage.Position) *memRow {
		r := s.rows[at.Seq]
		if r == nil || !mine[at.Shard] || at.Event != uuid.Nil && at.Event != r.ID {
			return nil
		}
		return r
	}
	s.saveCheckpoints(p.Checkpoints)
	for _, at := range p.Published {
		if r := settled(at); r != nil {
			s.remove(r.Position)
			result.Published++
		}
	}
	for _, retry := range p.Retries {
		if r := settled(retry.Position); r != nil {
			r.Attempts, r.Interrupted = retry.Attempts, retry.Interrupted
			r.due = time.Now().Add(retry.Delay)
			r.lastError, r.class = retry.Error, retry.ErrorClass
			result.Retries++
		}
	}
	for _, d := range p.DeadLetters {
		if r := settled(d.Position); r != nil {
			r.die(d)
			s.addLetter(r.moved())
			s.remove(r.Position)
			result.DeadLetters++
		}
	}
	for _, d := range p.Blocking {
		if r := settled(d.Position); r != nil {
			r.die(d)
			result.Blocking++
		}
	}
	for _, at := range p.Discarded {
		if r := settled(at); r != nil {
			s.remove(r.Position)
			result.Discarded++
		}
	}
	return result, nil
}

func (r *memRow) die(d eventstore.DeadLetterMove) {
	r.Attempts, r.Interrupted, r.diedAt = d.Attempts, false, time.Now()
	r.lastError, r.class = d.Error, d.ErrorClass
}

func (r *memRow) letter() storage.DeadLetter {
	return storage.DeadLetter{
		Message: r.Message, Position: r.Position, Attempts: r.Attempts, Error: r.lastError,
		DiedAt: r.diedAt, Replays: r.replays,
	}
}

// letters returns all dead letters, the oldest first.
func (s *Store) letters() []storage.DeadLetter {
	var all []storage.DeadLetter
	for _, d := range s.dead {
		all = append(all, d.DeadLetter)
	}
	for _, r := range s.rows {
		if !r.diedAt.IsZero() {
			letter := r.letter()
			letter.Blocking = true
			all = append(all, letter)
		}
	}
	slices.SortStableFunc(all, func(a, b storage.DeadLetter) int {
		return a.DiedAt.Compare(b.DiedAt)
	})
	return all
}

// EnqueueDue implements eventstore.Relay.
func (s *Store) EnqueueDue(
	_ context.Context, p eventstore.EnqueueDueParams,
) (result eventstore.EnqueueDueResult, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(s.later, func(a, b *memRow) int { return a.due.Compare(b.due) })
	for len(s.later) > 0 && result.Enqueued < p.Limit && !s.later[0].due.After(time.Now()) {
		r := s.later[0]
		s.later = s.later[1:]
		s.seq++
		r.Seq, r.CreatedAt, r.due = s.seq, r.due, time.Time{}
		s.insert(r)
		result.Enqueued++
	}
	return result, nil
}

// Maintain implements eventstore.Relay. Nothing in a Store expires.
func (*Store) Maintain(
	context.Context, eventstore.MaintainParams,
) (eventstore.MaintainResult, error) {
	return eventstore.MaintainResult{}, nil
}

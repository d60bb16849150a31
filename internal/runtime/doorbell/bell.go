package doorbell

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// Bell delivers a store's wake-ups within a process. It is the implementation of storage.Doorbell.
// The zero value is ready for concurrent use.
type Bell struct {
	mu         sync.RWMutex
	readers    []*Mailbox
	forwarders []*Mailbox
	precise    atomic.Bool
	owner      Owner
	barrier    *replication.Barrier
	dropIdle   func()
	changes    func() int64
	judge      fault.Judge
	middleware []Middleware
}

// Owner describes the store that has a Bell. The Bell identifies a store even through a wrapper.
type Owner struct {
	Pool    any
	Service string
}

// SetOwner must be called before the store is used.
func (b *Bell) SetOwner(o Owner) { b.owner = o }

// SetBarrier must be called before the store is used.
func (b *Bell) SetBarrier(barrier *replication.Barrier) {
	b.barrier, b.changes = barrier, barrier.Changes
}

// SetServerChanges must be called before the store is used. Only MySQL needs it, because on
// PostgreSQL the barrier counts the changes.
func (b *Bell) SetServerChanges(changes func() int64) { b.changes = changes }

// ServerChanges returns a number that grows when another server takes over, before a read from
// that server returns any events. It stays 0 on SQLite.
func (b *Bell) ServerChanges() int64 {
	if b.changes == nil {
		return 0
	}
	return b.changes()
}

// Barrier returns the store's barrier, or nil. The Bell carries it, so that a wrapper of the store
// cannot hide it. A nil Bell has none.
func (b *Bell) Barrier() *replication.Barrier {
	if b == nil {
		return nil
	}
	return b.barrier
}

// Judge returns the judge that the store's consumers, jobs and endpoints share. A nil Bell returns
// a new one.
func (b *Bell) Judge() *fault.Judge {
	if b == nil {
		return new(fault.Judge)
	}
	return &b.judge
}

// SetDropIdle must be called before the store is used. Only pgx needs it, because its generated
// statements use the pool directly. The other adapters see every timeout themselves.
func (b *Bell) SetDropIdle(dropIdle func()) { b.dropIdle = dropIdle }

// NoteFailure closes the store's idle connections if err is a timeout, because they may all be
// silent. It does nothing for a nil Bell.
func (b *Bell) NoteFailure(err error) {
	if b != nil && b.dropIdle != nil && errors.Is(err, context.DeadlineExceeded) {
		b.dropIdle()
	}
}

// Service returns the service of the store's catalogue, or "" if that is unknown.
func (b *Bell) Service() string { return b.owner.Service }

// Pool returns the store's pool, or nil if it has none.
func (b *Bell) Pool() any { return b.owner.Pool }

// Joins reports whether b's store joins the transactions of another store, which may be nil.
func (b *Bell) Joins(other *Bell) bool {
	sharesPool := other != nil && b.owner.Pool != nil && b.owner.Pool == other.owner.Pool
	return b == other || sharesPool
}

// SetPrecise declares that the store reports all of its enqueues with Wrote. Otherwise each of
// the store's handlers rings.
func (b *Bell) SetPrecise() { b.precise.Store(true) }

// Subscribe delivers wake-ups to m until stop is called.
func (b *Bell) Subscribe(m *Mailbox) (stop func()) { return b.add(&b.readers, m) }

// Forward is like Subscribe, but leaves out the shards of subscribed relays. If there are several
// forwarders, only one receives wake-ups.
func (b *Bell) Forward(m *Mailbox) (stop func()) { return b.add(&b.forwarders, m) }

func (b *Bell) add(list *[]*Mailbox, m *Mailbox) (remove func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*list = append(*list, m)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		*list = slices.DeleteFunc(*list, func(other *Mailbox) bool { return other == m })
	}
}

// Ring delivers w. It never waits for a reader.
func (b *Bell) Ring(w Wakeup) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, m := range b.readers {
		m.Put(w)
	}
	if len(b.forwarders) == 0 {
		return
	}
	for _, m := range b.readers {
		if owned := m.shards.Load(); owned != nil {
			w = w.filter(*owned, false)
		}
	}
	b.forwarders[0].Put(w)
}

// Mailbox collects the wake-ups that concern one reader. It is safe for concurrent use.
type Mailbox struct {
	// C receives a value after Put. Several wake-ups may yield one value.
	C chan struct{}

	queue  string                  // set for a queue
	shards atomic.Pointer[[]int32] // set for a relay

	mu      sync.Mutex
	pending Wakeup
}

// NewMailbox returns a mailbox that accepts every wake-up.
func NewMailbox() *Mailbox { return &Mailbox{C: make(chan struct{}, 1)} }

// ForQueue returns a mailbox for one queue's jobs.
func ForQueue(name string) *Mailbox { return &Mailbox{C: make(chan struct{}, 1), queue: name} }

// SetShards limits m to the events of shards, which a relay reads.
func (m *Mailbox) SetShards(shards []int32) { m.shards.Store(&shards) }

// Put adds the part of w that concerns the reader.
func (m *Mailbox) Put(w Wakeup) {
	if owned := m.shards.Load(); owned != nil {
		w = w.filter(*owned, true)
		w.Queues = nil
	} else if m.queue != "" {
		w = Wakeup{Any: w.Any || slices.Contains(w.Queues, m.queue), Commit: w.Commit}
	}
	if w.Empty() {
		return
	}
	m.mu.Lock()
	m.pending.Merge(w)
	m.mu.Unlock()

	select {
	case m.C <- struct{}{}:
	default: // the reader has yet to take the last signal
	}
}

// Take removes and returns the collected wake-ups. It does not receive from C.
func (m *Mailbox) Take() (w Wakeup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w, m.pending = m.pending, Wakeup{}
	return w
}

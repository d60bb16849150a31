package doorbell

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Bell delivers a store's wake-ups within a process. Ringing it never blocks, and costs next to
// nothing if no reader waits. The zero value is ready for concurrent use.
type Bell struct {
	mu         sync.RWMutex
	readers    []*Mailbox
	forwarders []*Mailbox

	precise bool
	pool    any
}

// NewPrecise returns the bell of a store that reports all of its enqueues with Wrote. With any
// other bell, each of the store's handlers rings. The stores of one pool, which may be nil, ring
// for each other's enqueues in a shared transaction.
func NewPrecise(pool any) *Bell { return &Bell{precise: true, pool: pool} }

// RingAll wakes all readers, which then poll at growing intervals, so it may precede a commit.
func (b *Bell) RingAll() { b.Ring(Wakeup{Any: true}) }

// Wait returns a channel that receives a value after a ring; several rings in quick succession may
// yield one value. The caller must call stop when it no longer needs the channel.
func (b *Bell) Wait() (rings <-chan struct{}, stop func()) {
	m := NewMailbox()
	return m.C, b.Subscribe(m)
}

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

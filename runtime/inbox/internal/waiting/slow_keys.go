package waiting

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/schedule"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// slowKeys lets a Retrier ask the scheduler about a key before it takes the key. The scheduler
// knows events, whereas a hold has only the number of its first message.
type slowKeys struct {
	taken atomic.Int32 // the keys in progress whose first message had failed slowly

	mu    sync.Mutex
	heads map[outbox.ID]head // by Hold.ID
}

// head is the first message of a hold.
type head struct {
	event  outbox.ID
	number int64 // zero until the hold has been listed
}

// noteHead remembers the first message of a hold, if that message failed slowly.
func (r *Retrier) noteHead(hold outbox.ID, first head) {
	if !r.scheduler.FailedSlowly(schedule.AttemptKey{Event: first.event}) {
		return
	}
	r.slow.mu.Lock()
	defer r.slow.mu.Unlock()
	if r.slow.heads == nil {
		r.slow.heads = map[outbox.ID]head{}
	}
	r.slow.heads[hold] = first
}

// keyOf returns the key of a hold's first message, or zero unless noteHead has remembered it.
func (s *slowKeys) keyOf(h Hold) schedule.AttemptKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, ok := s.heads[h.ID]
	if !ok || first.number != 0 && first.number != h.Head {
		delete(s.heads, h.ID)
		return schedule.AttemptKey{}
	}
	s.heads[h.ID] = head{first.event, h.Head}
	return schedule.AttemptKey{Event: first.event}
}

func (s *slowKeys) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.heads)
}

// keep forgets the holds that no longer exist.
func (s *slowKeys) keep(existing []Hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := map[outbox.ID]head{}
	for _, h := range existing {
		if first, ok := s.heads[h.ID]; ok {
			kept[h.ID] = head{first.event, cmp.Or(first.number, h.Head)}
		}
	}
	s.heads = kept
}

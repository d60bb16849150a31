package inbox

import (
	"sync"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// slowHolds lists the holds whose last attempt in this process took long and failed. They may hang
// again, so they get about a third of a Retrier's slots, and leave the rest to keys that recover.
type slowHolds struct {
	mu  sync.Mutex
	ids map[outbox.ID]bool
}

func (s *slowHolds) set(id outbox.ID, isSlow bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isSlow {
		delete(s.ids, id)
		return
	}
	if s.ids == nil {
		s.ids = map[outbox.ID]bool{}
	}
	s.ids[id] = true
}

func (s *slowHolds) has(id outbox.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids[id]
}

func (s *slowHolds) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ids)
}

// keep forgets the holds that no longer exist.
func (s *slowHolds) keep(existing []Hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := map[outbox.ID]bool{}
	for _, h := range existing {
		if s.ids[h.ID] {
			kept[h.ID] = true
		}
	}
	s.ids = kept
}

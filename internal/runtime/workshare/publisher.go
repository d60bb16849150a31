package workshare

import (
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// period is the least time for which a store counts as publishing after its last call.
	period = 5 * time.Second
	// maxPublishWait keeps the shares from slowing a distant broker, or from letting a topic that
	// hangs delay a store's other topics.
	maxPublishWait = 50 * time.Millisecond
)

// Publisher divides the calls of one publisher between the stores that are using it. Otherwise a
// store's backlog would queue up at the broker, ahead of every other store's events. The zero value
// is ready to use.
type Publisher struct {
	mu          sync.Mutex
	began       time.Time // of the current period
	now, before int       // the stores that have published in it, and in the previous one
}

// Share is one store's part of a Publisher.
type Share struct {
	all     *Publisher
	counted time.Time // the period in which it was last counted
	running int
	freed   chan struct{}
}

// Share returns a new store's share.
func (p *Publisher) Share() *Share { return &Share{all: p, freed: make(chan struct{}, 1)} }

// Enter waits briefly until the store may make a further call. Alone, it may make limit at a time.
func (s *Share) Enter(limit int) {
	var expired <-chan time.Time
	for !s.try(limit, false) {
		if expired == nil {
			expired = time.After(maxPublishWait)
		}
		select {
		case <-s.freed:
		case <-expired:
			s.try(limit, true)
			return
		}
	}
}

func (s *Share) try(limit int, force bool) bool {
	p := s.all
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.began) >= period {
		p.began, p.now, p.before = time.Now(), 0, p.now
	}
	if s.counted != p.began {
		s.counted, p.now = p.began, p.now+1
	}
	if stores := max(p.now, p.before); stores > 1 {
		limit = max(1, limit/(stores+1)) // with room for a newcomer
		if s.running >= limit && !force {
			return false
		}
	}
	s.running++
	return true
}

// Leave ends a call.
func (s *Share) Leave() {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.running--
	waits.Signal(s.freed)
}

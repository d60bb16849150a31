package storeset

import (
	"maps"
	"sync"
	"time"
)

const (
	maxStrays = 100
	// unknownMemory is how long an unknown name counts. A webhook's sender may retry only rarely.
	unknownMemory = 10 * time.Minute
	// unchosenMemory is how long a failure of ForMessage counts. Another replica may receive the
	// retry, so one failure must not be enough for an alert.
	unchosenMemory = 90 * time.Second
)

// strays records that messages were refused because they belong to no store in the list.
type strays struct {
	mu    sync.Mutex
	until map[string]time.Time // by name, which is empty if ForMessage failed
}

func (s *strays) add(name string) {
	memory := unknownMemory
	if name == "" {
		memory = unchosenMemory
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil || len(s.until) >= maxStrays {
		s.until = map[string]time.Time{}
	}
	s.until[name] = time.Now().Add(memory)
}

// exist reports whether a message was recently refused, and its store has not been listed since.
func (s *strays) exist(isListed func(name string) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.until, func(name string, until time.Time) bool {
		return isListed(name) || time.Now().After(until)
	})
	return len(s.until) > 0
}

package multistore

import (
	"sync"
	"time"
)

const (
	maxUnlisted = 100
	// briefMemory is how long a refusal counts. Another replica may accept the retry, so one
	// refusal must not be enough for an alert.
	briefMemory = 90 * time.Second
	// longMemory applies once a name has stayed unknown for longer than that. A webhook's sender
	// may retry only rarely.
	longMemory = 10 * time.Minute
)

// unlisted records that messages were refused because they belong to no store in the list.
type unlisted struct {
	mu    sync.Mutex
	names map[string]unlistedName // the name is empty if ForMessage failed
}

type unlistedName struct {
	first, until time.Time
	shown        string // the name, or "" if it is personal data
}

func (s *unlisted) add(name string, isPersonal bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, memory := time.Now(), briefMemory
	seen, found := s.names[name]
	if !found {
		seen.first = now
		if s.names == nil || len(s.names) >= maxUnlisted {
			s.names = map[string]unlistedName{}
		}
	} else if name != "" && now.Sub(seen.first) > briefMemory {
		memory = longMemory
	}
	seen.until, seen.shown = now.Add(memory), name
	if isPersonal {
		seen.shown = ""
	}
	s.names[name] = seen
}

// recent returns the stores whose messages were recently refused, and that have not been listed
// since. A name that is unknown or must not be shown is empty.
func (s *unlisted) recent(isListed func(name string) bool) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, seen := range s.names {
		if isListed(name) {
			delete(s.names, name)
		} else if time.Now().Before(seen.until) {
			names = append(names, seen.shown)
		}
	}
	return names
}

package jobs

import (
	"context"
	"sync"
	"time"
)

// suspects spaces out the restarts of jobs that may have crashed their process, so that the next
// crash does not use up the attempts of the others. Each suspect runs alone for a limited time,
// because a long job would otherwise keep all the others waiting. See finalAttempt for the
// exception.
type suspects struct {
	mu       sync.Mutex
	claiming bool
	started  map[*Attempt]time.Time
}

// beginClaim reports whether q may claim a suspect. If so, the caller must call endClaim.
func (s *suspects) beginClaim(q *queue) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.claiming {
		return false
	}
	for a, started := range s.started {
		alone := a.finalAttempt.isolated.Load() || time.Since(started) < a.headStart(q)
		if alone && context.Cause(a.ctx) != ErrLeaseLost {
			return false
		}
	}
	s.claiming = true
	return true
}

func (s *suspects) endClaim() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.claiming = false
}

func (s *suspects) add(a *Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started == nil {
		s.started = map[*Attempt]time.Time{}
	}
	s.started[a] = time.Now()
}

func (s *suspects) remove(a *Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.started, a)
}

func (s *suspects) running() (all []*Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.started {
		all = append(all, a)
	}
	return all
}

// anyBefore reports whether a suspect that was restarted before a still has its lease.
func (s *suspects) anyBefore(a *Attempt) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, started := range s.started {
		if started.Before(s.started[a]) && context.Cause(other.ctx) != ErrLeaseLost {
			return true
		}
	}
	return false
}

// headStart returns how long a suspect runs before q may restart another one. The time doubles
// while the job keeps being interrupted, which isolates a job that is slow to crash. A last attempt
// is suspect after a single interruption, so its number says nothing about crashes.
func (a *Attempt) headStart(q *queue) time.Duration {
	d := q.r.config.Lease
	if a.job.Attempts > 3 && a.job.Attempts != a.Info.MaxAttempts {
		d <<= min(a.job.Attempts-3, 10)
	}
	if a.q != q {
		return d / 10
	}
	return d
}

package subscribe

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// Stats counts deliveries by their outcome. An adapter passes it on to the conformance suite.
type Stats = broker.Stats

type counters struct {
	acknowledged, duplicates, ignored, parked, blocked  atomic.Int64
	retried, unknownVersion, malformed, foreign, stored atomic.Int64
}

// Stats returns the delivery counts of all runs so far.
func (s *Subscriber) Stats() Stats {
	return Stats{
		Acknowledged:   s.counts.acknowledged.Load(),
		Duplicates:     s.counts.duplicates.Load(),
		Ignored:        s.counts.ignored.Load(),
		Parked:         s.counts.parked.Load(),
		Blocked:        s.counts.blocked.Load(),
		Retried:        s.counts.retried.Load(),
		UnknownVersion: s.counts.unknownVersion.Load(),
		Malformed:      s.counts.malformed.Load(),
		Foreign:        s.counts.foreign.Load(),
		Stored:         s.counts.stored.Load(),
	}
}

// onceEach finds out which names come for the first time. It remembers a limited number of them,
// since strangers may make them up.
type onceEach struct {
	mu   sync.Mutex
	seen map[string]bool
}

const maxOnceEach = 1000

// first reports whether name was not asked for before. Once there are too many names, it never is.
func (o *onceEach) first(name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.seen[name] || len(o.seen) >= maxOnceEach {
		return false
	}
	if o.seen == nil {
		o.seen = map[string]bool{}
	}
	o.seen[name] = true
	return true
}

// Lag returns the number of messages on the broker that the consumer, across all replicas, has not
// acknowledged. It returns errors.ErrUnsupported unless the Source has the same method.
func (s *Subscriber) Lag(ctx context.Context) (int64, error) {
	if source, ok := s.source.(broker.Lagging); ok {
		return source.Lag(ctx)
	}
	return 0, errors.ErrUnsupported
}

package subscribe

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// Stats counts deliveries by outcome. Each delivery is counted once, except that Duplicates is a
// subset of Acknowledged, and Stored includes failures. Each retry of a stored message counts as a
// delivery. Messages released at shutdown are not counted.
type Stats struct {
	// Acknowledged counts deliveries that were handled, or are duplicates.
	Acknowledged int64
	// Duplicates counts acknowledged deliveries whose event had already been handled.
	Duplicates int64
	// Ignored counts deliveries that were acknowledged because the consumer does not handle their
	// event in any version.
	Ignored int64
	// Parked counts deliveries that were acknowledged because the consumer gave up on them: they
	// are in the dead inbox.
	Parked int64
	// Blocked counts deliveries that the consumer gave up on, and that block their key
	// (inbox.PolicyHold and inbox.PolicyBlock).
	Blocked int64
	// Retried counts deliveries whose handler failed, or whose event was already being handled.
	Retried int64
	// UnknownVersion counts deliveries left for a release that knows their event and version.
	UnknownVersion int64
	// Malformed counts deliveries left with the broker because their attributes or payload cannot
	// be read.
	Malformed int64
	// Foreign counts deliveries of other systems' messages that were rejected rather than parked.
	Foreign int64
	// Stored counts deliveries that were acknowledged to wait in the database.
	Stored int64
}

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

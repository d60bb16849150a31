package presence

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Notices and announcements have the same lease. An idle store among several gets renewals only
// every few minutes, so there a record that has missed its lease counts until a poll goes
// unanswered, or until it is older than env.SignTimeout.
const (
	lease    = time.Minute      // for which a record counts without a poll
	interval = 10 * time.Second // between renewals, and the timeout of each

	// Absent is the age of a notice that does not exist.
	Absent time.Duration = math.MaxInt64
)

// Poll asks the processes that use an idle store to renew a notice or announcement of the given
// age, unless an earlier poll is unanswered. It reports whether an answer may still come.
func (n *Notices) Poll(ctx context.Context, id storage.ID, age time.Duration) (bool, error) {
	common, poll := env.From(ctx).Shared, notice{Consumer: polls, Event: id}
	if common == nil {
		return false, nil
	}
	polled, err := n.age(ctx, poll)
	if err != nil || polled < age-lease/2 { // a renewal just before the poll is an answer too
		if at := common.Recovered.Load(); at != nil { // nobody could answer before that
			polled = min(polled, time.Since(*at))
		}
		return polled < lease+2*common.PollInterval(), err
	}
	err = n.transact(ctx, func(tx any) error {
		_, err := n.increment(ctx, tx, poll)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("inbox: poll other releases: %w", err)
	}
	return true, nil
}

// maxTimed limits the keys of a Stopwatch, since producers choose the names of events.
const maxTimed = 10_000

// Stopwatch measures how long counts stay the same, by this process's own clock. The zero value is
// ready for concurrent use.
type Stopwatch[Key comparable] struct {
	mu   sync.Mutex
	seen map[Key]sighting
}

type sighting struct {
	count int32
	since time.Time
}

// Unchanged returns for how long the calls for key have passed the same count.
func (w *Stopwatch[Key]) Unchanged(key Key, count int32) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, ok := w.seen[key]; ok && s.count == count {
		return time.Since(s.since)
	}
	if w.seen == nil || len(w.seen) >= maxTimed {
		w.seen = map[Key]sighting{}
	}
	w.seen[key] = sighting{count, time.Now()}
	return 0
}

package sqlitetx

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// The interval between looks for other connections' commits follows the rate of commits, within
// these limits. One commit does not reset the interval, because an idle service renews its leases.
const minCommitPoll, maxCommitPoll = 2 * time.Millisecond, 100 * time.Millisecond

// commitWatcher lets one of a store's listeners poll for all of them.
type commitWatcher struct {
	polling chan struct{} // full while a listener polls

	mu      sync.Mutex
	isReady map[*eventstore.ListenParams]bool // has an entry for each listener
}

// Listen implements eventstore.Relay.Listen by polling data_version on a dedicated connection,
// which concurrent calls share.
func (s *DB) Listen(ctx context.Context, p eventstore.ListenParams) error {
	w := &s.watcher
	w.mu.Lock()
	w.isReady[&p] = false
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.isReady, &p)
	}()
	select {
	case w.polling <- struct{}{}:
		defer func() { <-w.polling }()
		return s.pollCommits(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *DB) pollCommits(ctx context.Context) error {
	if !s.pin() {
		return eventstore.ErrUnsupported
	}
	defer s.pinned.Add(-1)
	conn, err := s.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	query := context.WithoutCancel(ctx) // watching ctx would cost more than the query does
	// The first version counts as a commit, since one may have followed the last poller's look.
	for seen, interval := int64(-1), minCommitPoll; ; {
		var version int64
		if err := conn.QueryRowContext(query, "PRAGMA data_version").Scan(&version); err != nil {
			return err
		}
		s.watcher.tell(version != seen)
		if version != seen {
			seen, interval = version, max(interval/4, minCommitPoll)
		} else {
			interval = min(interval*5/4, maxCommitPoll)
		}
		if !waits.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

// tell passes the result of a look to the listeners.
func (w *commitWatcher) tell(committed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, isReady := range w.isReady {
		switch {
		case !isReady:
			w.isReady[p] = true
			p.Ready()
		case committed && p.Named != nil:
			p.Named(doorbell.Wakeup{Commit: true}.Message())
		case committed:
			p.Ring()
		}
	}
}

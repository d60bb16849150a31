package multistore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// peekTimeout limits a look through the store's own pool.
	peekTimeout = 5 * time.Second
	// maxSlowLooks is how many such looks may time out before the store counts as down.
	maxSlowLooks = 4
	// hurriedInterval is the time between looks at stores that should make way for others, and
	// before the second look at one that has not answered.
	hurriedInterval = 250 * time.Millisecond
	// maxRest limits the pause between looks at a slow schema, each of which delays the others.
	maxRest = 20 * time.Second
)

// poller looks for the work of the stores in one database. On PostgreSQL it has a connection of its
// own, which also receives their wake-ups. Otherwise it has one store, and uses that store's pool.
type poller struct {
	set     *Set
	watcher connbudget.Watcher // or nil
	stop    context.CancelFunc
	named   bool // the last notification was a doorbell.Wakeup, which an empty one follows

	mu        sync.Mutex
	stores    []*Store
	round     time.Time // when the last look at all stores began
	soon      bool      // a wake-up named no store
	interrupt context.CancelFunc
}

// watch adds a store to the poller of its database, until unwatch is called.
func (s *Set) watch(ctx context.Context, st *Store) (unwatch func()) {
	key, postgres := fmt.Sprintf("%p", st), st.Handle.Pools.Postgres()
	if postgres != nil {
		key = postgres.Key
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pl := s.pollers[key]
	if pl == nil {
		pl = &poller{set: s, interrupt: func() {}}
		s.pollers[key] = pl
		ctx, pl.stop = context.WithCancel(context.WithoutCancel(ctx))
		s.running.Go(func() { pl.run(ctx, st.Handle.Pools) })
	}
	st.poke = func() { pl.change(func() {}) }
	pl.change(func() { pl.stores = append(slices.Clip(pl.stores), st) })
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		pl.change(func() {
			pl.stores = slices.DeleteFunc(slices.Clone(pl.stores),
				func(other *Store) bool { return other == st })
			if len(pl.stores) == 0 {
				delete(s.pollers, key)
				pl.stop()
			}
		})
	}
}

// change calls f under the lock, and has the poller plan again.
func (pl *poller) change(f func()) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	f()
	pl.interrupt()
}

func (pl *poller) run(ctx context.Context, first *connbudget.Pools) {
	if postgres := first.Postgres(); postgres != nil {
		member := first.Member()
		pl.watcher = postgres.Watch(member)
		member.Join(pl.watcher, true)
		defer member.Leave()
	}
	for hurried := time.Now(); ctx.Err() == nil; {
		interval := pl.set.pollInterval()
		planned, interrupt := context.WithCancel(ctx)
		all, next := pl.plan(interval, interrupt)
		hurry := time.Since(hurried) >= hurriedInterval
		if hurry {
			hurried = time.Now()
		}
		if pl.look(ctx, all, next.IsZero(), hurry) && !next.IsZero() {
			next = minTime(next, hurried.Add(hurriedInterval))
		}
		pl.wait(planned, next)
		interrupt()
	}
}

// plan returns the stores, and the time of the next round or, if that starts now, the zero time.
func (pl *poller) plan(interval time.Duration, interrupt func()) ([]*Store, time.Time) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	pl.interrupt = interrupt
	if pl.soon {
		interval /= 4
	}
	if next := pl.round.Add(interval); time.Now().Before(next) {
		return pl.stores, next
	}
	pl.round, pl.soon = time.Now(), false
	return pl.stores, time.Time{}
}

func (pl *poller) wait(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	if pl.watcher != nil && ctx.Err() == nil {
		pl.watcher.Wait(ctx)
	}
	<-ctx.Done()
}

// look looks at all stores in a round, and otherwise at those that cannot wait for one. It reports
// whether there may be more of those before the next round.
func (pl *poller) look(ctx context.Context, all []*Store, round, hurry bool) (urgent bool) {
	var lost error // of the connection, which need not be tried for each store
	short := pl.set.short()
	for _, st := range all {
		st.mu.Lock()
		unseen := !st.answers && st.failures == 0
		doubted, awake := st.failures == 1, len(st.runs) > 0
		resting := len(all) > 1 && st.state == Slow && time.Now().Before(st.rested)
		st.mu.Unlock()
		urgent = urgent || doubted || awake
		if resting || !round && !unseen && !(hurry && (doubted || awake && short)) {
			continue
		}
		began, r, err := time.Now(), eventstore.PeekResult{}, lost
		if lost == nil {
			r, err = pl.peek(ctx, st)
		}
		if ctx.Err() != nil {
			return false
		} else if errors.Is(err, connbudget.ErrDisconnected) {
			lost = err
		}
		st.notePeek(r, began, err)
		// An idle store with a watcher would have to open a connection for the test.
		if err == nil && (awake || pl.watcher == nil || pl.watcher.ReadOnly()) {
			st.requestWriteTest()
		}
		st.listeners.setReady(pl.watcher != nil && err == nil &&
			pl.watcher.Listen(ctx, r.Channel, pl.set.config.DirectConnection, pl.notify))
		urgent = urgent || err != nil && unseen
	}
	return urgent
}

func (pl *poller) peek(ctx context.Context, st *Store) (eventstore.PeekResult, error) {
	ahead := pl.set.pollInterval() * 3 / 2
	if pl.watcher != nil {
		return st.Handle.peekOn(ctx, pl.watcher, ahead)
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	r, err := st.Handle.named.Peek(ctx, eventstore.PeekParams{Ahead: ahead})
	switch {
	case err == nil:
	case ctx.Err() != nil && (st.Handle.Pools.Busy() || pl.set.budget.Short()):
		err = fmt.Errorf("%w: %w", connbudget.ErrSlow, err) // it may have had no connection
	case ctx.Err() == nil: // Inspect explains missing tables
		if _, why := st.Handle.Store.Inspect(ctx, eventstore.InspectParams{}); why != nil {
			err = why
		}
	}
	return r, err
}

// notePeek records the result of a look that began at the given time.
func (st *Store) notePeek(r eventstore.PeekResult, began time.Time, err error) {
	if err == nil {
		err = st.Handle.checkName(r.Name)
	}
	st.mu.Lock()
	state, answered, named := st.state, st.answers, began.After(st.named)
	if st.answers = err == nil; st.answers {
		if st.failures = 0; st.paused != r.Paused {
			st.paused = r.Paused
			st.markStale()
		}
	} else {
		st.failures++
		st.rested = time.Now().Add(min(time.Duration(st.failures)*time.Second, maxRest))
	}
	// Without a watcher, a server that hangs looks like one that is slow.
	doubted := st.failures == 1
	hung := st.failures > maxSlowLooks && st.Handle.Pools.Postgres() == nil
	st.mu.Unlock()
	switch {
	case err == nil && r.Name == "" && state.serves() && named: // a backup was restored
		st.Fail(errors.New("the database has lost the store's name"))
	case err == nil:
		if st.noteWork(r, began); state == Slow {
			st.setState(Ready, nil)
		}
		if !answered {
			st.Handle.Pools.SetFailing(false)
			if st.Handle.Pools.Postgres() != nil { // after a failover, they may never answer
				st.Handle.Pools.CloseIdle()
			}
			waits.Signal(st.maintenance)
		}
	case doubted && !errors.Is(err, outbox.ErrUnusable): // one failure interrupts no work
	case errors.Is(err, connbudget.ErrSlow) && state.serves() && !hung:
		st.Handle.Pools.SetFailing(true)
		st.setState(Slow, err)
		st.noteWork(eventstore.PeekResult{Events: true, Jobs: true, Inbox: true}, began)
	default:
		st.Handle.Pools.SetFailing(true)
		st.Fail(err)
	}
}

// notify receives a notification. Only the poller's goroutine calls it.
func (pl *poller) notify(message string) {
	follows := pl.named
	pl.named = doorbell.IsMessage(message)
	if !pl.named && (message != "" || follows) {
		return
	}
	w := doorbell.Parse(message)
	pl.mu.Lock()
	all := pl.stores
	pl.mu.Unlock()
	for _, st := range all {
		addressed := w.Store == st.Name || w.Store == "" && len(all) == 1
		if addressed {
			st.announce(w)
		}
		if addressed || w.Store == "" {
			st.listeners.deliver(message)
		}
	}
	if w.Store == "" && len(all) > 1 {
		pl.change(func() { pl.soon = true })
	}
}

func minTime(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

package storeset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/site"
	"github.com/outboxgen/outboxgen/runtime/internal/wake"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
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

// scout looks for the work of the stores in one database. On PostgreSQL it has a connection of its
// own, which also receives their wake-ups. Otherwise it has one store, and uses that store's pool.
type scout struct {
	set     *Set
	watcher site.Watcher // or nil
	stop    context.CancelFunc
	named   bool // the last notification was a wake.Wakeup, which an empty one follows

	mu        sync.Mutex
	stores    []*Store
	round     time.Time // when the last look at all stores began
	soon      bool      // a wake-up named no store
	interrupt context.CancelFunc
}

// watch adds a store to the scout of its database, until unwatch is called.
func (s *Set) watch(ctx context.Context, st *Store) (unwatch func()) {
	key, postgres := fmt.Sprintf("%p", st), st.Handle.Site.Postgres()
	if postgres != nil {
		key = postgres.Key
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	sc := s.scouts[key]
	if sc == nil {
		sc = &scout{set: s, interrupt: func() {}}
		s.scouts[key] = sc
		ctx, sc.stop = context.WithCancel(context.WithoutCancel(ctx))
		s.running.Go(func() { sc.run(ctx, st.Handle.Site) })
	}
	st.poke = func() { sc.change(func() {}) }
	sc.change(func() { sc.stores = append(slices.Clip(sc.stores), st) })
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		sc.change(func() {
			sc.stores = slices.DeleteFunc(slices.Clone(sc.stores),
				func(other *Store) bool { return other == st })
			if len(sc.stores) == 0 {
				delete(s.scouts, key)
				sc.stop()
			}
		})
	}
}

// change calls f under the lock, and has the scout plan again.
func (sc *scout) change(f func()) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f()
	sc.interrupt()
}

func (sc *scout) run(ctx context.Context, first *site.Site) {
	if postgres := first.Postgres(); postgres != nil {
		member := first.Member()
		sc.watcher = postgres.Watch(member)
		member.Join(sc.watcher, true)
		defer member.Leave()
	}
	for hurried := time.Now(); ctx.Err() == nil; {
		interval := sc.set.pollInterval()
		planned, interrupt := context.WithCancel(ctx)
		all, next := sc.plan(interval, interrupt)
		hurry := time.Since(hurried) >= hurriedInterval
		if hurry {
			hurried = time.Now()
		}
		if sc.look(ctx, all, next.IsZero(), hurry) && !next.IsZero() {
			next = minTime(next, hurried.Add(hurriedInterval))
		}
		sc.wait(planned, next)
		interrupt()
	}
}

// plan returns the stores, and the time of the next round or, if that starts now, the zero time.
func (sc *scout) plan(interval time.Duration, interrupt func()) ([]*Store, time.Time) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.interrupt = interrupt; sc.soon {
		interval /= 4
	}
	if next := sc.round.Add(interval); time.Now().Before(next) {
		return sc.stores, next
	}
	sc.round, sc.soon = time.Now(), false
	return sc.stores, time.Time{}
}

func (sc *scout) wait(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	if sc.watcher != nil && ctx.Err() == nil {
		sc.watcher.Wait(ctx)
	}
	<-ctx.Done()
}

// look looks at all stores in a round, and otherwise at those that cannot wait for one. It reports
// whether there may be more of those before the next round.
func (sc *scout) look(ctx context.Context, all []*Store, round, hurry bool) (urgent bool) {
	var lost error // of the connection, which need not be tried for each store
	short := sc.set.short()
	for _, st := range all {
		st.mu.Lock()
		unseen := !st.answers && st.failures == 0
		doubted, awake := st.failures == 1, len(st.shifts) > 0
		resting := len(all) > 1 && st.state == Slow && time.Now().Before(st.rested)
		st.mu.Unlock()
		urgent = urgent || doubted || awake
		if resting || !round && !unseen && !(hurry && (doubted || awake && short)) {
			continue
		}
		began, r, err := time.Now(), storage.PeekResult{}, lost
		if lost == nil {
			r, err = sc.peek(ctx, st)
		}
		if ctx.Err() != nil {
			return false
		} else if errors.Is(err, site.ErrDisconnected) {
			lost = err
		}
		st.notePeek(r, began, err)
		st.listeners.setReady(
			sc.watcher != nil && err == nil && sc.watcher.Listen(ctx, r.Channel, sc.notify))
		urgent = urgent || err != nil && unseen
	}
	return urgent
}

func (sc *scout) peek(ctx context.Context, st *Store) (storage.PeekResult, error) {
	ahead := sc.set.pollInterval() * 3 / 2
	if sc.watcher != nil {
		return st.Handle.peekOn(ctx, sc.watcher, ahead)
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	r, err := st.Handle.named.Peek(ctx, storage.PeekParams{Ahead: ahead})
	switch {
	case err == nil:
	case ctx.Err() != nil && (st.Handle.Site.Busy() || sc.set.budget.Short()):
		err = fmt.Errorf("%w: %w", site.ErrSlow, err) // it may have had no connection
	case ctx.Err() == nil: // Inspect explains missing tables
		if _, why := st.Handle.Store.Inspect(ctx, storage.InspectParams{}); why != nil {
			err = why
		}
	}
	return r, err
}

// notePeek records the result of a look that began at the given time.
func (st *Store) notePeek(r storage.PeekResult, began time.Time, err error) {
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
	hung := st.failures > maxSlowLooks && st.Handle.Site.Postgres() == nil
	st.mu.Unlock()
	switch {
	case err == nil && r.Name == "" && state.serves() && named: // a backup was restored
		st.Fail(errors.New("the database has lost the store's name"))
	case err == nil:
		if st.noteWork(r, began); state == Slow {
			st.setState(Ready, nil)
		}
		if !answered {
			st.Handle.Site.SetFailing(false)
			if st.Handle.Site.Postgres() != nil { // after a failover, they may never answer
				st.Handle.Site.CloseIdle()
			}
			signal(st.chores)
		}
	case doubted && !errors.Is(err, outbox.ErrUnusable): // one failure interrupts no work
	case errors.Is(err, site.ErrSlow) && state.serves() && !hung:
		st.Handle.Site.SetFailing(true)
		st.setState(Slow, err)
		st.noteWork(storage.PeekResult{Events: true, Jobs: true, Inbox: true}, began)
	default:
		st.Handle.Site.SetFailing(true)
		st.Fail(err)
	}
}

// notify receives a notification. Only the scout's goroutine calls it.
func (sc *scout) notify(message string) {
	follows := sc.named
	if sc.named = wake.IsMessage(message); !sc.named && (message != "" || follows) {
		return
	}
	w := wake.Parse(message)
	sc.mu.Lock()
	all := sc.stores
	sc.mu.Unlock()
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
		sc.change(func() { sc.soon = true })
	}
}

func minTime(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

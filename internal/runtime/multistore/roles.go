package multistore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Kind is a kind of work that a store may have.
type Kind int

// The kinds of work; see eventstore.PeekResult.
const (
	Events Kind = iota
	Jobs
	Inbox
	kinds
)

// Role is background work that every store needs.
type Role struct {
	Kind Kind
	// Run, if set, is called whenever a store has work of that kind, and returns when ctx ends. If
	// it returns earlier, the store has failed.
	Run func(ctx context.Context, st *Store) error
	// Visit, if set, does the upkeep of a store on which Run is not running. It may return the time
	// of the next visit, if that should be sooner than usual.
	Visit func(ctx context.Context, st *Store) (next time.Time, _ error)
	// Lengthy keeps a visit from delaying the others that are due, and the store's measurement.
	Lengthy bool
	// Urgent puts a visit ahead of the others that are due.
	Urgent bool

	copiesNames bool // see Set.copyNames
}

type role struct {
	Role
	ctx context.Context

	mu      waits.Mutex
	running sync.WaitGroup
}

// Perform does a role on all stores until ctx ends, and then waits for it. The role's contexts have
// the values of ctx.
func (s *Set) Perform(ctx context.Context, given Role) {
	d := &role{Role: given, ctx: ctx}
	s.changeRoles(func(all []*role) []*role { return append(all, d) })
	<-ctx.Done()
	s.changeRoles(func(all []*role) []*role {
		return slices.DeleteFunc(all, func(other *role) bool { return other == d })
	})
	d.mu.Lock() // so that begin sees the end of ctx
	defer d.mu.Unlock()
	d.running.Wait()
}

func (s *Set) changeRoles(change func([]*role) []*role) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.roles = change(slices.Clone(s.roles))
	for _, st := range s.sorted {
		waits.Signal(st.wake)
		waits.Signal(st.maintenance)
	}
}

func (s *Set) allRoles() []*role {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.roles
}

// begin returns the context for a call of the role on a store, which also ends with life. It
// returns nil if the role has ended or the store has failed.
func (d *role) begin(life context.Context, st *Store) (_ context.Context, done func()) {
	if d.ctx.Err() != nil {
		return nil, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ctx.Err() != nil {
		return nil, nil
	}
	ctx, unuse, err := st.Use(d.ctx)
	if err != nil {
		return nil, nil
	}
	d.running.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(life, cancel)
	return ctx, func() { stop(); cancel(); unuse(); d.running.Done() }
}

// demand records that a store has work of one kind.
type demand struct {
	awake  bool
	last   time.Time // when work was last seen or announced
	peeked bool      // the poller's last look found some
}

// run is a call of Role.Run.
type run struct{ end context.CancelFunc }

// want wakes the roles for a kind of work. The caller holds mu.
func (st *Store) want(k Kind) {
	d := &st.work[k]
	if d.last = time.Now(); !d.awake {
		d.awake = true
		waits.Signal(st.wake)
	}
}

// announce wakes the roles that a wake-up concerns.
func (st *Store) announce(w doorbell.Wakeup) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if w.Any || len(w.Shards)+len(w.Expected) > 0 {
		st.want(Events)
	}
	if w.Any || len(w.Queues) > 0 {
		st.want(Jobs)
	}
}

// noteWork wakes or ends roles after a look that began at the given time.
func (st *Store) noteWork(r eventstore.PeekResult, began time.Time) {
	linger := st.set.config.IdleAfter
	if st.set.short() {
		linger = 0
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if r.Polls != st.polls && r.Polls != 0 {
		st.polls, st.polled = r.Polls, true
		waits.Signal(st.maintenance)
	}
	for k, found := range [kinds]bool{Events: r.Events, Jobs: r.Jobs, Inbox: r.Inbox} {
		d := &st.work[k]
		found = found || Kind(k) == Inbox && d.awake && st.resources.InboxBusy.Load() > 0
		// Another replica's relay gets help only if it leaves events for a whole interval.
		if found && (Kind(k) != Events || d.awake || d.peeked || !r.Relayed) {
			st.want(Kind(k))
		} else if d.awake && began.Sub(d.last) >= linger {
			d.awake = false
			waits.Signal(st.wake)
		}
		if d.peeked != found {
			st.markStale()
		}
		d.peeked = found
	}
}

// awake reports whether a role is running.
func (st *Store) awake() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return len(st.runs) > 0
}

// runRoles starts and ends roles until ctx ends. A store holds one slot while any of its roles
// runs.
func (st *Store) runRoles(ctx context.Context) {
	box := doorbell.NewMailbox()
	defer st.Handle.Store.Doorbell.Subscribe(box)()
	hasSlot := false
	for ctx.Err() == nil {
		wanted := st.endRuns()
		if len(wanted) > 0 && !hasSlot {
			hasSlot = st.set.awake.take(ctx)
			continue // the work may be gone
		}
		for _, d := range wanted {
			st.startRun(ctx, d)
		}
		if hasSlot && !st.awake() {
			st.set.awake.give()
			hasSlot = false
		}
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				waiting = false
			case <-st.wake:
				waiting = false
			case <-box.C:
				st.announce(box.Take())
			}
		}
	}
	if hasSlot {
		st.set.awake.give()
	}
}

// endRuns ends the roles that have no work, and returns those that should start.
func (st *Store) endRuns() (wanted []*role) {
	roles := st.set.allRoles()
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, d := range roles {
		switch running, awake := st.runs[d], st.work[d.Kind].awake; {
		case running != nil && d.Kind == Jobs:
			st.planEndOfJobs(running)
		case running != nil && !awake:
			running.end()
		case running == nil && awake && d.Run != nil && st.state.serves() && d.ctx.Err() == nil:
			wanted = append(wanted, d)
		}
	}
	return wanted
}

// planEndOfJobs stops the runner of an idle or unreachable store only when it has no job. A running
// job keeps its lease through a brief outage, and would repeat its effects if it were interrupted.
// The caller holds mu.
func (st *Store) planEndOfJobs(runner *run) {
	switch activity := &st.resources.JobActivity; {
	case st.state == Refused, st.state == Unmigrated:
		runner.end()
	case st.state == Down, !st.work[Jobs].awake:
		activity.WhenIdle(runner.end)
	default:
		activity.WhenIdle(nil)
	}
}

func (st *Store) startRun(life context.Context, d *role) {
	ctx, done := d.begin(life, st)
	if ctx == nil {
		return
	}
	if d.Kind == Jobs { // see planEndOfJobs
		ctx = context.WithoutCancel(ctx)
	}
	ctx, end := context.WithCancel(ctx)
	unlink, unlinkRole := context.AfterFunc(life, end), context.AfterFunc(d.ctx, end)
	st.mu.Lock()
	st.runs[d] = &run{end}
	st.markStale()
	st.mu.Unlock()
	st.poke()
	go func() {
		defer done()
		defer func() { unlink(); unlinkRole(); end() }()
		switch err := d.Run(ctx, st); {
		case err != nil && ctx.Err() == nil:
			st.Fail(err)
		case err != nil:
			st.log.Warn("the store's work did not stop cleanly", "error", err)
		}
		st.mu.Lock()
		defer st.mu.Unlock()
		delete(st.runs, d)
		st.markStale()
		waits.Signal(st.wake)
	}()
}

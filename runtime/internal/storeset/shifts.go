package storeset

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/longlock"
	"github.com/outboxgen/outboxgen/runtime/internal/wake"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Kind is a kind of work that a store may have.
type Kind int

// The kinds of work; see storage.PeekResult.
const (
	Events Kind = iota
	Jobs
	Inbox
	kinds
)

// Duty is background work that every store needs.
type Duty struct {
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
}

type duty struct {
	Duty
	ctx context.Context

	mu      longlock.Mutex
	running sync.WaitGroup
}

// Perform does a duty on all stores until ctx ends, and then waits for it. The duty's contexts have
// the values of ctx.
func (s *Set) Perform(ctx context.Context, given Duty) {
	d := &duty{Duty: given, ctx: ctx}
	s.changeDuties(func(all []*duty) []*duty { return append(all, d) })
	<-ctx.Done()
	s.changeDuties(func(all []*duty) []*duty {
		return slices.DeleteFunc(all, func(other *duty) bool { return other == d })
	})
	d.mu.Lock() // so that begin sees the end of ctx
	defer d.mu.Unlock()
	d.running.Wait()
}

func (s *Set) changeDuties(change func([]*duty) []*duty) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.duties = change(slices.Clone(s.duties))
	for _, st := range s.sorted {
		signal(st.wake)
		signal(st.chores)
	}
}

func (s *Set) allDuties() []*duty {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.duties
}

// begin returns the context for a call of the duty on a store, which also ends with life. It
// returns nil if the duty has ended or the store has failed.
func (d *duty) begin(life context.Context, st *Store) (_ context.Context, done func()) {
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
	peeked bool      // the scout's last look found some
}

// shift is a call of Duty.Run.
type shift struct{ end context.CancelFunc }

// want wakes the duties for a kind of work. The caller holds mu.
func (st *Store) want(k Kind) {
	d := &st.work[k]
	if d.last = time.Now(); !d.awake {
		d.awake = true
		signal(st.wake)
	}
}

// announce wakes the duties that a wake-up concerns.
func (st *Store) announce(w wake.Wakeup) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if w.Any || len(w.Shards)+len(w.Expected) > 0 {
		st.want(Events)
	}
	if w.Any || len(w.Queues) > 0 {
		st.want(Jobs)
	}
}

// noteWork wakes or ends duties after a look that began at the given time.
func (st *Store) noteWork(r storage.PeekResult, began time.Time) {
	linger := st.set.config.IdleAfter
	if st.set.short() {
		linger = 0
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if r.Polls != st.polls && r.Polls != 0 {
		st.polls, st.polled = r.Polls, true
		signal(st.chores)
	}
	for k, found := range [kinds]bool{Events: r.Events, Jobs: r.Jobs, Inbox: r.Inbox} {
		d := &st.work[k]
		found = found || Kind(k) == Inbox && d.awake && st.resources.InboxBusy.Load() > 0
		// Another replica's relay gets help only if it leaves events for a whole interval.
		if found && (Kind(k) != Events || d.awake || d.peeked || !r.Relayed) {
			st.want(Kind(k))
		} else if d.awake && began.Sub(d.last) >= linger {
			d.awake = false
			signal(st.wake)
		}
		if d.peeked != found {
			st.markStale()
		}
		d.peeked = found
	}
}

// awake reports whether a duty is running.
func (st *Store) awake() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return len(st.shifts) > 0
}

// runShifts starts and ends duties until ctx ends. A store has a turn while any is running.
func (st *Store) runShifts(ctx context.Context) {
	box := wake.NewMailbox()
	defer (*wake.Bell)(st.Handle.Store.Doorbell()).Subscribe(box)()
	hasTurn := false
	for ctx.Err() == nil {
		wanted := st.endShifts()
		if len(wanted) > 0 && !hasTurn {
			hasTurn = st.set.awake.take(ctx)
			continue // the work may be gone
		}
		for _, d := range wanted {
			st.startShift(ctx, d)
		}
		if hasTurn && !st.awake() {
			st.set.awake.give()
			hasTurn = false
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
	if hasTurn {
		st.set.awake.give()
	}
}

// endShifts ends the duties that have no work, and returns those that should start.
func (st *Store) endShifts() (wanted []*duty) {
	duties := st.set.allDuties()
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, d := range duties {
		switch running, awake := st.shifts[d], st.work[d.Kind].awake; {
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
func (st *Store) planEndOfJobs(runner *shift) {
	switch activity := &st.resources.JobActivity; {
	case st.state == Refused, st.state == Unmigrated:
		runner.end()
	case st.state == Down, !st.work[Jobs].awake:
		activity.WhenIdle(runner.end)
	default:
		activity.WhenIdle(nil)
	}
}

func (st *Store) startShift(life context.Context, d *duty) {
	ctx, done := d.begin(life, st)
	if ctx == nil {
		return
	}
	if d.Kind == Jobs { // see planEndOfJobs
		ctx = context.WithoutCancel(ctx)
	}
	ctx, end := context.WithCancel(ctx)
	unlink, unlinkDuty := context.AfterFunc(life, end), context.AfterFunc(d.ctx, end)
	st.mu.Lock()
	st.shifts[d] = &shift{end}
	st.markStale()
	st.mu.Unlock()
	st.poke()
	go func() {
		defer done()
		defer func() { unlink(); unlinkDuty(); end() }()
		switch err := d.Run(ctx, st); {
		case err != nil && ctx.Err() == nil:
			st.Fail(err)
		case err != nil:
			st.log.Warn("the store's work did not stop cleanly", "error", err)
		}
		st.mu.Lock()
		defer st.mu.Unlock()
		delete(st.shifts, d)
		st.markStale()
		signal(st.wake)
	}()
}

package multistore

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// measureInterval is the least time between two measurements of a store.
	measureInterval = 10 * time.Second
	// firstVisitDelay lets the roles of a starting process share their first visit.
	firstVisitDelay = 500 * time.Millisecond
	// revisitDelay follows a failed visit.
	revisitDelay = 10 * time.Second
	// maxCheckDelay is the longest pause between checks of a store that does not pass them.
	maxCheckDelay = 10 * time.Second
)

// maintain checks the store until it is ready, and then visits and measures it, until ctx ends.
func (st *Store) maintain(ctx context.Context) {
	m := maintenancePlan{measure: st.set.config.Measure(ctx, st)}
	defer m.running.Wait()
	var checked time.Time
	for attempt, next := 0, time.Now(); waits.SleepOrWake(ctx, time.Until(next), st.maintenance); {
		st.mu.Lock()
		serves, answers := st.state.serves(), st.answers
		st.mu.Unlock()
		switch next = checked.Add(waits.BackoffBound(attempt+1, time.Second/2, maxCheckDelay)); {
		case serves:
			if time.Since(checked) > maxCheckDelay {
				attempt = 0
			}
			st.startWriteTest(ctx, &m)
			next = st.visitAndMeasure(ctx, &m)
		case !answers: // the poller reports a change
			next = time.Now().Add(time.Hour)
		case !time.Now().Before(next):
			st.withSlot(ctx, st.check)
			attempt, checked = attempt+1, time.Now()
		}
	}
}

// withSlot runs a task. An idle store then gives up its connections, unless it has to poll on them.
func (st *Store) withSlot(ctx context.Context, task func(context.Context)) {
	if !st.set.visits.take(ctx) {
		return
	}
	defer st.set.visits.give()
	task(ctx)
	if home, _ := st.set.Home(); home != st && !st.awake() && !st.Handle.Pools.Busy() &&
		st.Handle.Pools.Postgres() != nil {
		st.Handle.Pools.CloseIdle()
	}
}

// check makes the store ready if this release can use it.
func (st *Store) check(life context.Context) {
	ctx, cancel := context.WithTimeout(life, callTimeout)
	defer cancel()
	h := st.Handle
	_, err := h.Store.Inspect(ctx, eventstore.InspectParams{})
	if err == nil && refusesWrites(st.Failure()) {
		err = st.testWrite(ctx)
	}
	if refusesWrites(err) { // the next check needs a connection that may find the primary
		_, _ = h.Store.Reset(ctx, eventstore.ResetParams{})
	}
	if err == nil {
		err = h.PendingMigrations(ctx)
	}
	if err == nil {
		_, err = h.Identify(ctx, true)
	}
	switch {
	case life.Err() != nil:
	case err != nil:
		st.Fail(err)
	default:
		st.setState(Ready, nil)
	}
}

// maintenancePlan is the state of maintain.
type maintenancePlan struct {
	measure func(context.Context) error // or nil
	last    time.Time                   // of the last measurement
	round   time.Time                   // of the next regular visits

	measuring atomic.Bool
	running   sync.WaitGroup
}

// markStale asks for a measurement. The caller holds mu.
func (st *Store) markStale() {
	st.stale = true
	waits.Signal(st.maintenance)
}

// Changed reports a change to the store that its gauges should show.
func (st *Store) Changed() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.markStale()
}

// visitAndMeasure starts the tasks that are due, and returns the time of the next. They run in the
// background, so that a long one does not delay the visit for a later tick.
func (st *Store) visitAndMeasure(ctx context.Context, m *maintenancePlan) time.Time {
	due, next := st.dueVisits()
	// The jitter spreads the stores over the interval. Roles share it, and so a connection.
	if time.Until(m.round) < env.VisitInterval/4 {
		m.round = time.Now().Add(env.VisitInterval - waits.Jitter(env.VisitInterval/4))
	}
	again := m.round
	due = slices.DeleteFunc(due, func(d *role) bool {
		if d.Lengthy {
			visit := func(ctx context.Context) { st.visit(ctx, d, again) }
			m.running.Go(func() { st.withSlot(ctx, visit) })
		}
		return d.Lengthy
	})
	stale := len(due) > 0 || st.needsMeasuring() || time.Since(m.last) > env.VisitInterval
	at := m.last.Add(measureInterval)
	measures := stale && m.measure != nil && !m.measuring.Load()
	if len(due) == 0 && (!measures || time.Now().Before(at)) {
		if measures && at.Before(next) {
			return at
		}
		return next
	}
	if measures {
		m.last = time.Now()
		m.measuring.Store(true)
	}
	m.running.Go(func() {
		st.withSlot(ctx, func(ctx context.Context) {
			for _, d := range due {
				st.visit(ctx, d, again)
			}
			if measures {
				st.measure(ctx, m)
			}
		})
	})
	return next
}

// dueVisits returns the roles to visit now, in order, and the time of the first other visit. A
// visit waits for the role's run or previous visit to end.
func (st *Store) dueVisits() (due []*role, next time.Time) {
	roles, now := st.set.allRoles(), time.Now()
	st.mu.Lock()
	defer st.mu.Unlock()
	maps.DeleteFunc(st.visits,
		func(d *role, _ time.Time) bool { return !slices.Contains(roles, d) })
	next = now.Add(time.Minute) // the store may become the home
	for _, d := range roles {
		if _, known := st.visits[d]; !known {
			st.visits[d] = now.Add(firstVisitDelay)
		} else if st.polled && d.Kind == Inbox {
			st.visits[d] = now
		}
		switch at := st.visits[d]; {
		case d.Visit == nil, st.runs[d] != nil, st.visiting[d]:
		case !at.After(now):
			st.visiting[d], st.visits[d] = true, now.Add(env.SignTimeout) // see planVisit
			if d.Urgent {
				due = slices.Insert(due, 0, d)
			} else {
				due = append(due, d)
			}
		case at.Before(next):
			next = at
		}
	}
	st.polled = false
	return due, next
}

// visit does a role's upkeep, and plans it again for next at the latest.
func (st *Store) visit(life context.Context, d *role, next time.Time) {
	if ctx, done := d.begin(life, st); ctx != nil {
		defer done()
		asked, err := d.Visit(ctx, st)
		if err != nil && ctx.Err() == nil {
			st.log.WarnContext(ctx, "the upkeep of an idle store failed; retrying", "error", err)
			st.requestWriteTest()
		}
		if retry := time.Now().Add(revisitDelay); err != nil && retry.Before(next) {
			next = retry
		}
		if !asked.IsZero() && asked.Before(next) {
			next = asked
		}
	}
	st.planVisit(d, next)
}

// planVisit ends a visit. A poll or a recovery meanwhile may have asked for an earlier one.
func (st *Store) planVisit(d *role, at time.Time) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if asked, known := st.visits[d]; known {
		st.visits[d] = minTime(asked, at)
	}
	delete(st.visiting, d)
	waits.Signal(st.maintenance)
}

// revisitRunning plans an early visit for each running role. If the store becomes idle, the visit
// repeats the upkeep that has failed, so that status does not report the failure for long.
func (st *Store) revisitRunning() {
	st.mu.Lock()
	defer st.mu.Unlock()
	for d := range st.runs {
		st.visits[d] = minTime(st.visits[d], time.Now().Add(revisitDelay))
	}
}

// needsMeasuring reports whether the store's gauges may be out of date. Those of the home always
// may be, since they show which consumers and queues are running.
func (st *Store) needsMeasuring() bool {
	home, _ := st.set.Home()
	st.mu.Lock()
	defer st.mu.Unlock()
	return home == st || st.stale || len(st.runs) > 0 ||
		slices.ContainsFunc(st.work[:], func(d demand) bool { return d.peeked })
}

func (st *Store) measure(ctx context.Context, m *maintenancePlan) {
	defer waits.Signal(st.maintenance)
	defer m.measuring.Store(false)
	st.mu.Lock()
	st.stale = false
	st.mu.Unlock()
	// A running role renews its gauges. Those of one that has ended must go.
	before := time.Now()
	if st.awake() {
		before = before.Add(-3 * measureInterval)
	}
	limited, cancel := context.WithTimeout(ctx, measureInterval)
	defer cancel()
	if err := m.measure(limited); err == nil {
		st.set.gauges.forget(st, before)
	} else if ctx.Err() == nil {
		st.log.WarnContext(ctx, "measuring the store failed; retrying", "error", err)
		st.Changed()
	}
}

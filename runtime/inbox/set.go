package inbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// member is a delivery in a set.
type member struct {
	ctx      context.Context
	message  *outbox.Message
	pass     waiting.Pass
	run      *run
	previous *member // in the run
	// isDeferred makes the member wait until it is offered again, as the first of a run.
	isDeferred bool
	// outcome stays OutcomeFailed while the member is pending. OutcomeParked means that the
	// handler committed the transaction, and err is then the transaction's error.
	outcome Outcome
	err     error
}

// handleInSet waits until m has been in a set. The first message of a run that the set leaves
// pending is applied alone, so only a lone event is charged an attempt. Its successors are offered
// again. Attempts, parking and holds therefore have no special case for sets.
func (i *engine) handleInSet(
	ctx context.Context, m *outbox.Message, p *place,
) (Outcome, error) {
	d := &member{ctx: ctx, message: m, pass: i.stored.PassOf(ctx, m)}
	if p != nil {
		p.run.add(i.sets, d)
		close(p.joined)
		<-p.released
	} else {
		newRun().add(i.sets, d)
		defer close(d.run.done)
		i.sets.await(d.run)
	}

	switch {
	case d.outcome == OutcomeParked:
		return i.parkCommitted(ctx, m, i.failure(m, true, d.err))
	case d.outcome != OutcomeFailed:
		return d.outcome, nil
	case d.run.retried, d.isDeferred:
		d.run.retried = true
		return OutcomeFailed, i.failure(m, false, errHeldBack)
	}

	d.run.retried = true
	outcome, failed := i.applyAlone(ctx, m, i.callHandler)
	if failed == nil {
		return outcome, nil
	}
	if failed.Called {
		i.sets.restrict(d.pass.Key(m), batchNever)
	}
	return i.recordSharedFailure(ctx, m, failed)
}

// applySet applies the members that no correction supersedes. It calls release if it is slow.
func (i *engine) applySet(members []*member, release func()) {
	defer time.AfterFunc(minSlowTimeout, release).Stop()
	i.applyOrBisect(i.withoutSuperseded(members), time.Now())
}

// applyOrBisect applies members in one transaction, and bisects them if the handler or the commit
// fails. Members that must be handled singly stay pending, as do their successors. If the halves
// fail slowly, counting from began, each key continues by itself.
func (i *engine) applyOrBisect(members []*member, began time.Time) {
	members = eligible(members)
	if len(members) < 2 {
		return
	}
	t := &setTx{engine: i, members: members}
	if time.Since(began) > i.leastSlowTimeout(members[0].ctx) {
		t.giveUp(func() {})
	}
	if t.gaveUp.Load() {
		i.sets.restrictAll(members, batchOwnKey)
		return
	}

	err := i.confirmDuplicates(members[0].ctx, func() (hasOnlyDuplicates bool, err error) {
		err = t.claimAndCall()
		return !t.called && len(t.duplicates) > 0, err
	})
	switch {
	case err == nil:
		t.settle()
	case errors.Is(err, errExcluded):
		i.applyOrBisect(t.admitted, began)
	case !t.called: // such as an outage, or a claim that waited for another delivery
		if handlertx.IsDenied(err) {
			i.refusal.Store(&err)
		}
	case t.settleCommitted(err):
	case t.gaveUp.Load():
		i.sets.restrictAll(t.fresh, batchOwnKey)
	case errors.Is(err, context.DeadlineExceeded): // each half could take as long again
		i.sets.restrictAll(t.fresh, batchNever)
	default:
		i.applyOrBisect(members[:len(members)/2], began)
		i.applyOrBisect(members[len(members)/2:], began)
	}
}

// eligible returns the members that may be applied now. A run ends before a delivery whose context
// has ended, or that repeats an event.
func eligible(members []*member) (kept []*member) {
	seen := make(map[outbox.ID]bool, len(members))
	for _, d := range members {
		if d.mayFollow(kept) && d.ctx.Err() == nil && !seen[d.message.ID] {
			kept, seen[d.message.ID] = append(kept, d), true
		}
	}
	return kept
}

// mayFollow reports whether appending d to a set keeps the order of its key.
func (d *member) mayFollow(set []*member) bool {
	return d.previous == nil || d.previous.outcome != OutcomeFailed ||
		len(set) > 0 && set[len(set)-1] == d.previous
}

const (
	maxSets    = 2 // running at a time, for each inbox
	gatherTime = time.Millisecond
	loneTime   = 50 * time.Millisecond // for which a lone message counts as a running set
)

// sets gathers runs into sets. A set contains one type of message, so it needs one handler call.
type sets struct {
	size        int
	apply       func(members []*member, release func())
	mayShare    func(a, b *outbox.Message) bool
	slowTimeout slowTimeout
	warning     sync.Once // that a slow set was split
	*restrictions

	mu        sync.Mutex
	waiting   []*run
	queued    int // messages in waiting
	running   int
	gathering bool // one of the running sets has not taken its runs yet
	crowded   bool // the last set had several runs
}

// await returns once r has been in a set, or its first delivery has ended before that.
func (s *sets) await(r *run) {
	if first := r.members[0]; s.scopeOf(first.pass.Key(first.message)) == batchOwnKey {
		go func() { // a handler may end the goroutine
			defer close(r.decided)
			s.apply(r.members, func() {})
		}()
		<-r.decided
		return
	}
	s.mu.Lock()
	r.queued = time.Now()
	s.waiting, s.queued = append(s.waiting, r), s.queued+len(r.members)
	s.startNext()
	s.mu.Unlock()
	select {
	case <-r.decided:
	case <-r.members[0].ctx.Done():
		if !s.withdraw(r) {
			<-r.decided
		}
	}
}

func (s *sets) withdraw(r *run) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.Index(s.waiting, r)
	if at >= 0 {
		s.waiting, s.queued = slices.Delete(s.waiting, at, at+1), s.queued-len(r.members)
	}
	return at >= 0
}

// startNext starts a set if possible. An isolated message does not wait. The caller holds mu.
func (s *sets) startNext() {
	if s.gathering || s.running == maxSets || len(s.waiting) == 0 {
		return
	}
	var wait time.Duration
	if (s.crowded || s.running > 0) && s.queued < s.size {
		wait = gatherTime - time.Since(s.waiting[0].queued)
	}
	s.gathering = true
	s.running++
	go s.work(wait)
}

func (s *sets) work(wait time.Duration) {
	time.Sleep(wait)
	runs, members := s.take()
	release := sync.OnceFunc(func() { // lets another set start
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running--
		s.startNext()
	})
	defer func() { // a handler may end the goroutine
		for _, r := range runs {
			close(r.decided)
		}
		if len(members) == 1 { // it is handled singly, and others gather meanwhile
			select {
			case <-runs[0].done:
			case <-time.After(loneTime):
			}
		}
		release()
	}()
	s.apply(members, release)
}

// take removes the oldest run, and the others of its type and tenant that fit.
func (s *sets) take() (runs []*run, members []*member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = slices.DeleteFunc(s.waiting, func(r *run) bool {
		if len(members) > 0 && (len(members)+len(r.members) > s.size ||
			!s.mayShare(members[0].message, r.members[0].message)) {
			return false
		}
		runs, members = append(runs, r), append(members, r.members...)
		return true
	})
	s.queued, s.gathering, s.crowded = s.queued-len(members), false, len(runs) > 1
	s.startNext()
	return runs, members
}

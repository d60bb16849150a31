package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

var errHiddenDuplicate = errors.New(
	"jobs: enqueue: a duplicate exists, but this transaction cannot read it; " +
		"if the database has moved, run the sequences command")

// offer is the enqueue of a job that may be a duplicate.
type offer struct {
	caller
	*draft
	guard jobstore.Guard
	asked bool // whether the guard's holder is likely to have a twin

	// The results of the last search.
	twin *record // makes the job a duplicate
	held bool    // the unique value is taken, so the job can only be a standby

	twinInBackoff bool
}

// insertUnlessDuplicate stores a job unless it is a duplicate. A duplicate locks the existing job
// only if it must change that job.
func (c caller) insertUnlessDuplicate(ctx context.Context, d *draft) (Ref, error) {
	if d.job.Unique == uuid.Nil && !d.chosenID {
		if inserted, err := c.Insert(ctx, d.job); err != nil {
			return Ref{}, err
		} else if inserted {
			return Ref{ID: d.job.ID}, nil
		}
		d.chosenID = true // a request's id was not fresh after all
	}

	o := offer{caller: c, draft: d}
	for began, conflicts := time.Now(), 0; conflicts < 2; {
		inserted, err := o.try(ctx, conflicts > 0)
		switch {
		case err != nil:
			return Ref{}, err
		case inserted:
			return Ref{ID: d.job.ID}, o.cancelNewerTwins(ctx)
		case o.twin != nil:
			return o.duplicate(ctx)
		case o.held:
			return o.standBy(ctx)
		case o.guard.Locked:
			conflicts++
			continue
		}
		if unrelated, err := o.guardIsUnrelated(ctx, began); err != nil {
			return Ref{}, err
		} else if unrelated || !c.awaitTwin(ctx, began) {
			break
		}
	}
	return o.standBy(ctx)
}

// twinTimeout is how long an enqueue waits to learn whether a concurrent twin commits.
const twinTimeout = 200 * time.Millisecond

// twinTimedOut holds the transactions that recently reached twinTimeout. They do not wait again,
// since two transactions with many unique jobs would otherwise wait for each job.
var twinTimedOut sync.Map

// awaitTwin sleeps briefly, or returns false if twinTimeout has passed since began.
func (c caller) awaitTwin(ctx context.Context, began time.Time) bool {
	if c.tx == nil || !reflect.ValueOf(c.tx).Comparable() {
		return false
	}
	if _, found := twinTimedOut.Load(c.tx); found {
		return false
	}
	if waited := time.Since(began); waited < twinTimeout {
		return waits.Sleep(ctx, max(time.Millisecond, waited/4))
	}
	twinTimedOut.Store(c.tx, nil)
	time.AfterFunc(10*time.Second, func() { twinTimedOut.Delete(c.tx) })
	return false
}

const (
	// briefWait lets most twins commit, or at least write their value after taking its guard.
	briefWait = 5 * time.Millisecond
	// manyGuards is the number of guards from which a transaction counts as a bulk enqueue.
	manyGuards = 16
)

// guardIsUnrelated reports whether another transaction seems to hold the job's guard for a
// different value, so that waiting for it would reveal no twin. It asks once, after a brief wait. A
// wrong answer is harmless, because a runner merges the standby.
func (o *offer) guardIsUnrelated(ctx context.Context, began time.Time) (bool, error) {
	if o.asked || time.Since(began) < briefWait {
		return false, nil
	}
	o.asked = true
	if o.guard.ConflictLocks { // a twin's transaction has then locked the value itself
		return o.aside(ctx, func(ctx context.Context) error {
			return o.db.Editor().NoWait(ctx, o.job.Unique)
		}), nil
	}
	n, err := o.Editor().GuardsHeld(ctx, guardOf(o.job.Unique))
	return n >= manyGuards, err
}

// try inserts the job as the holder of its value, or else searches for a twin. After a conflict it
// searches the caller's own writes.
func (o *offer) try(ctx context.Context, conflicted bool) (inserted bool, err error) {
	if !o.guard.Locked {
		if o.guard, err = guardValue(ctx, o.Editor(), o.job.Unique); err != nil {
			return false, err
		}
		// A request's job cannot be merged later, so it waits for a concurrent twin.
		o.guard.Locked = o.guard.Locked || o.headers.Request
	}
	if o.guard.Locked && !o.guard.ConflictLocks {
		if inserted, err = o.write(ctx, o.job); inserted || err != nil {
			return inserted, err
		}
	}
	switch {
	case !o.guard.Snapshot || conflicted:
		err = o.search(ctx, o.Editor())
	case o.aside(ctx, func(ctx context.Context) error { return o.search(ctx, o.db.Editor()) }):
		err = o.confirm(ctx)
	default:
		err = o.searchSnapshot(ctx)
	}
	if err == nil && o.guard.Locked && o.guard.ConflictLocks && o.twin == nil && !o.held {
		return o.write(ctx, o.job)
	}
	return false, err
}

func (o *offer) write(ctx context.Context, j jobstore.NewJob) (bool, error) {
	if o.guard.Snapshot || o.guard.ConflictLocks {
		return o.Editor().Offer(ctx, j)
	}
	return o.Insert(ctx, j)
}

// search sets o.twin and o.held.
func (o *offer) search(ctx context.Context, e jobstore.Editor) (err error) {
	if o.twin, o.held = nil, false; o.chosenID {
		o.twin, err = recordOf(e.Inspect(ctx, o.job.ID))
	}
	if o.twin != nil || err != nil || o.job.Unique == uuid.Nil {
		return err
	}
	holder, err := recordOf(e.Holder(ctx, o.job.Unique))
	if o.held = holder != nil; err == nil {
		err = o.choose(ctx, e, holder)
	}
	if o.twin != nil || err != nil {
		return err
	}
	others, err := standbys(ctx, e, o.job.Queue, o.job.Unique, 8) // admission merges the rest
	return cmp.Or(err, o.choose(ctx, e, others...))
}

// searchSnapshot is search for a caller that cannot see past its snapshot. Since then, an
// unfinished twin may have ended or been followed by another job, so a runner has to decide.
// A request's job cannot be merged, but its duplicate is refused, which loses no work.
func (o *offer) searchSnapshot(ctx context.Context) error {
	err := o.search(ctx, o.Editor())
	if t := o.twin; t != nil && !t.done() && t.ID != o.job.ID && !o.headers.Request {
		o.twin, o.held = nil, true
	}
	return err
}

// choose sets o.twin to the first of the jobs that covers the new one.
func (o *offer) choose(ctx context.Context, e jobstore.Editor, twins ...*record) error {
	j := &record{
		meta: o.headers, Seq: math.MaxInt64, Key: o.job.Key, KeyTenant: o.job.KeyTenant,
		Queue: o.job.Queue, Type: o.job.Type, UniqueWhile: o.job.UniqueWhile,
	}
	// A runner can finish a long search, unless the job must not become a standby.
	u := newRule(e)
	u.bounded = !o.headers.Request
	previous := o.twin
	o.twin = nil
	for _, twin := range twins {
		if twin == nil || o.headers.Replace && twin.replaceable() {
			continue
		}
		covers, err := u.covers(ctx, twin, j)
		// The note must come from the connection that read the twin, not from an older snapshot.
		if covers && twin != previous && twin.dueAfter(o.due(twin.Now)) {
			o.twinInBackoff, err = twin.inBackoff(ctx, e)
		}
		if covers || err != nil {
			o.twin = twin
			return err
		}
	}
	return nil
}

// confirm checks a search on another connection against the caller's own writes, which may have
// cancelled the twin or added a job to its key.
func (o *offer) confirm(ctx context.Context) error {
	if o.twin == nil && !o.held || o.twin != nil && o.twin.ID == o.job.ID {
		return nil
	}
	if o.twin == nil {
		if o.headers.Replace { // the caller has probably released the value
			return o.search(ctx, o.Editor())
		}
		return nil
	}
	own, err := recordOf(o.Editor().Inspect(ctx, o.twin.ID))
	if own != nil && own.Cancel {
		return o.search(ctx, o.Editor())
	}
	return cmp.Or(err, o.choose(ctx, o.Editor(), o.twin))
}

// duplicate reports the job as a duplicate of o.twin.
func (o *offer) duplicate(ctx context.Context) (_ Ref, err error) {
	ref := Ref{ID: cmp.Or(o.twin.meta.Into, o.twin.ID), Duplicate: true}
	switch {
	case o.twin.Type != o.job.Type:
		return Ref{}, o.idTaken(o.twin.Type)
	case o.headers.Request:
		return ref, nil
	case o.retain > o.twin.Retention:
		if found, err := o.retainTwin(ctx); err != nil {
			return Ref{}, err
		} else if !found { // it has just been deleted, with the result that the caller wants
			return o.standBy(ctx)
		}
	}
	if inTime, err := o.bringTwinForward(ctx); err != nil {
		return Ref{}, err
	} else if !inTime {
		return o.standBy(ctx)
	}
	if o.needsShadow() {
		if o.job.UniqueWhile != whilePending {
			o.headers.While = o.job.UniqueWhile
		}
		o.headers.Into, o.headers.Retain = ref.ID, o.job.Retention
		o.job.UniqueWhile, o.job.Retention, o.chosenID = whileShadow, 0, false
		if o.job.ID, err = uuid.NewV7(); err == nil {
			_, err = o.standBy(ctx)
		}
	}
	return ref, err
}

// needsShadow reports whether the twin may stop covering the job before the caller commits. A
// pending twin may start too early to see the caller's writes. And if the job gets its place only
// at the commit, another job of its key may come between the two, and undo the twin's work.
func (o *offer) needsShadow() bool {
	switch {
	case o.guard.Alone || !o.twin.live():
		return false
	case o.job.UniqueWhile == whilePending:
		return o.twin.UniqueWhile == whilePending && o.twin.Attempts == 0
	case o.job.UniqueWhile == whileUnfinished:
		return o.guard.PlacesAtCommit && o.job.Key != "" && o.twin.ID != o.job.ID &&
			o.twin.Key == o.job.Key
	}
	return false
}

// retainTwin raises the twin's retention, if possible without keeping it locked. That change is
// harmless if the caller rolls back.
func (o *offer) retainTwin(ctx context.Context) (found bool, err error) {
	raise := func(ctx context.Context, e jobstore.Editor, wait bool) error {
		r, err := recordOf(e.Hold(ctx, o.twin.Seq, wait))
		if found = r != nil; !found {
			return err
		}
		return r.retain(ctx, e, o.retain)
	}
	if !o.aside(ctx, func(ctx context.Context) error {
		return o.db.Transact(ctx, operatorIdle,
			func(s jobstore.Statements) error { return raise(ctx, s.Editor(), false) })
	}) || !found {
		err = raise(ctx, o.Editor(), true)
	}
	return found, err
}

// standBy stores the job without its unique value, and leaves the decision to a runner.
func (o *offer) standBy(ctx context.Context) (Ref, error) {
	j, h := o.job, o.headers
	if j.Unique != uuid.Nil {
		h.Priority = j.Priority
		j.Priority, j.Unique, j.Headers = standbyPriority(j.Unique), uuid.Nil, h.encode()
	}
	insert := o.Insert // which reports the serialisation failures that Offer hides
	if o.guard.ConflictLocks {
		insert = o.write
	}
	if inserted, err := insert(ctx, j); err != nil {
		return Ref{}, err
	} else if inserted {
		return Ref{ID: j.ID}, nil
	}
	// The id was committed after the search.
	same, err := o.hold(ctx, selection{id: j.ID})
	switch {
	case len(same) == 0:
		return Ref{}, cmp.Or(err, errHiddenDuplicate)
	case same[0].Type != j.Type:
		return Ref{}, o.idTaken(same[0].Type)
	}
	return Ref{ID: j.ID, Duplicate: true}, same[0].retain(ctx, o.Editor(), o.retain)
}

func (d *draft) idTaken(other string) error {
	return d.invalid(fmt.Errorf(
		"the id belongs to a %s job; give each job its own, for example with outbox.DerivedID",
		other))
}

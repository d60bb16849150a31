package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Replay makes dead jobs ready with fresh attempts, and returns how many. They keep their id, their
// cursor and their place in their key's order. A job that was cancelled before it started keeps its
// due time. A unique job stays dead, and is not counted, if it would be a duplicate. It then
// keeps holding its key until it is discarded.
func (o Operator) Replay(ctx context.Context, ids ...outbox.ID) (n int, err error) {
	defer wakeRunners(ctx, o.store)
	db := o.store.Jobs
	found, err := finalised(ctx, db, ids)
	if err == nil {
		err = untrackDead(ctx, db.Editor(), found)
	}
	if err != nil {
		return 0, err
	}
	slices.SortFunc(found, func(a, b jobstore.Job) int { return cmp.Compare(a.Seq, b.Seq) })
	n, err = edit(ctx, db, found, func(s jobstore.Statements, r *record) (bool, error) {
		if cmp.Or(r.Outcome, r.State) != jobstore.Dead {
			return false, nil
		}
		if free, err := r.regainValue(ctx, o.store, s); !free || err != nil {
			return false, err
		}
		r.State, r.Outcome, r.Attempts, r.Cancel = jobstore.Ready, "", 0, false
		r.Priority = cmp.Or(r.meta.Priority, max(r.Priority, priorityHigh))
		r.AvailableAt = laterOf(r.meta.Due, r.Now)
		r.meta.Due, r.meta.Withdrawn, r.meta.Replace = time.Time{}, false, false
		return true, r.save(ctx, s.Editor())
	})
	if err == nil {
		_, err = releaseKeys(ctx, db, operatorIdle) // the ready jobs now keep their keys' order
	}
	return n, err
}

// regainValue makes a dead job the holder of its unique value. It returns false if another job
// holds the value or is about to.
func (r *record) regainValue(
	ctx context.Context, store *parts.Store, s jobstore.Statements,
) (_ bool, err error) {
	value, e := cmp.Or(r.Unique, r.meta.Unique), s.Editor()
	if value == uuid.Nil && r.UniqueWhile != "" {
		value, err = valueFromArgs(ctx, store, s, r.ID)
	}
	if value == uuid.Nil {
		return true, err
	}
	others, err := standbys(ctx, e, r.Queue, value, batchSize)
	if err != nil || slices.ContainsFunc(others, func(j *record) bool { return !j.shadow() }) {
		return false, err
	}
	holder, err := recordOf(e.Holder(ctx, value))
	if err != nil || holder != nil && (holder.State.Unfinished() || holder.done()) {
		return false, err
	}
	if err := e.NoWait(ctx, value); err != nil {
		return false, err
	}
	if holder != nil && holder.ID != r.ID { // a dead job of the same window
		holder, err = recordOf(e.Hold(ctx, holder.Seq, false))
		if holder == nil || holder.State != jobstore.Dead {
			return false, err
		}
		holder.Unique = uuid.Nil
		err = holder.save(ctx, e)
	}
	r.Unique = value
	return true, err
}

// valueFromArgs returns the unique value of a job whose enqueuer did not store it in the headers,
// or zero if this release does not know the job.
func valueFromArgs(
	ctx context.Context, store *parts.Store, s jobstore.Statements, id outbox.ID,
) (outbox.ID, error) {
	types := catalogueTypes(store)
	found, err := s.Get(ctx, []outbox.ID{id}, true)
	if len(types) == 0 || len(found) == 0 {
		return uuid.Nil, err
	}
	for _, t := range types {
		if j := found[0]; t.Name == j.Type && t.Version == j.Version && t.Unique != "" {
			if args, err := t.Decode(j.Payload); err == nil {
				return uniqueValue(args.OutboxJob(), j.CreatedAt), nil
			}
		}
	}
	return uuid.Nil, nil
}

// edit locks each job in turn and calls f, and returns how often f returned true. It waits for a
// lock only while it holds no other, so that it cannot deadlock with a business transaction.
func edit(
	ctx context.Context, db jobstore.DB, jobs []jobstore.Job,
	f func(jobstore.Statements, *record) (bool, error),
) (total int, _ error) {
	for size := 100; len(jobs) > 0; {
		var seen, n int
		err := db.Transact(ctx, operatorIdle, func(s jobstore.Statements) error {
			for seen, n = 0, 0; seen < min(size, len(jobs)); seen++ {
				r, err := recordOf(s.Editor().Hold(ctx, jobs[seen].Seq, seen == 0))
				if r == nil {
					seen = max(seen, 1)
					return err
				}
				if changed, err := f(s, r); err != nil {
					return err
				} else if changed {
					n++
				}
			}
			return nil
		})
		switch {
		case err == nil:
			total, jobs, size = total+n, jobs[seen:], 100
		case !errors.Is(err, jobstore.ErrBusy):
			return total, err
		case seen > 0:
			size = seen // repeat the jobs before it
		default:
			jobs = jobs[1:] // its twin is being enqueued
		}
	}
	return total, nil
}

// RunNow makes delayed, snoozed and retrying jobs due, and returns how many. They still wait for
// earlier jobs of their key.
func (o Operator) RunNow(ctx context.Context, ids ...outbox.ID) (int, error) {
	defer wakeRunners(ctx, o.store)
	db := o.store.Jobs
	now, err := db.Now(ctx)
	if err != nil {
		return 0, err
	}
	found, err := db.Get(ctx, ids, false)
	if err != nil {
		return 0, err
	}
	var delayed []jobstore.Ref
	for _, j := range found {
		if j.State == jobstore.Ready && j.AvailableAt.After(now) {
			delayed = append(delayed, j.Ref)
		}
	}
	moved, err := move(ctx, db, delayed, jobstore.Move{From: jobstore.Ready, To: jobstore.Ready})
	return len(moved), err
}

func wakeRunners(ctx context.Context, store *parts.Store) {
	store.Doorbell.RingAll()
	_, _ = store.Notify(ctx, eventstore.NotifyParams{}) // polling covers a failure
}

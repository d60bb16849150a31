package storesuite

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// syncKinds has a keyed kind for each kind of uniqueness.
var syncKinds = []string{"syncpending", "syncunfinished", "syncperiod"}

var heldKinds = append([]string{"keyed", "parking", "synctenant"}, syncKinds...)

// refusingFirst returns a queue in which the job with the number 1 dies.
func (w *jobWorld) refusingFirst() jobs.Queue {
	return txJobs(func(ctx context.Context, tx any, a jobArgs) error {
		if a.N == 1 {
			return outbox.Permanent(errJob)
		}
		return w.write(ctx, tx, a)
	}, heldKinds...)
}

// holdKey lets the first of three jobs of a key die, while a job of another key succeeds. The last
// job is enqueued after the death. It returns the dead job.
func (w *jobWorld) holdKey() jobs.Ref {
	w.Helper()
	dead, next := w.enqueue(keyedJob(1)), w.enqueue(keyedJob(2))
	w.enqueue(jobArgs{Kind: "keyed", Key: "b", N: 9})
	w.drain(w.refusingFirst(), jobs.Stats{Done: 1, Dead: 1})

	last := w.enqueue(keyedJob(3))
	w.drain(w.refusingFirst(), jobs.Stats{})
	w.wantJob(next, jobs.StateBlocked, 0)
	w.wantJob(last, jobs.StateBlocked, 0)
	w.wantHolds(1)
	return dead
}

// wantHolds expects a number of holds that are in force, and no others.
func (w *jobWorld) wantHolds(n int) {
	w.Helper()
	holds, err := parts.Of(w.store).Jobs.Holds(w.ctx, "q", 10)
	w.must(err)
	ended, err := parts.Of(w.store).Jobs.EndedHolds(w.ctx, 10)
	w.must(err)
	w.want("holds in force, and others", []int{len(holds), len(ended)}, []int{n, 0})
}

var jobHolds = jobTests{
	"DeadJobHoldsItsKeyUntilItIsReplayed": func(w *jobWorld) {
		dead := w.holdKey()
		w.change(jobs.Operator.Replay, dead)
		w.drain(w.refusingFirst(), jobs.Stats{Dead: 1})
		w.wantHolds(1)

		w.change(jobs.Operator.Replay, dead)
		w.wantOrder([]int64{1, 2, 3}, "keyed")
		w.wantHolds(0)
	},
	"DeadJobHoldsItsKeyUntilItIsDiscarded": func(w *jobWorld) {
		w.change(jobs.Operator.Discard, w.holdKey())
		w.wantHolds(0)
		w.wantOrder([]int64{2, 3}, "keyed")
	},
	"KeyContinuesIfAnOlderReleaseDeletesItsDeadJob": func(w *jobWorld) {
		db := parts.Of(w.store).Jobs
		found, err := db.Get(w.ctx, []outbox.ID{w.holdKey().ID}, false)
		w.must(err)
		_, err = db.Delete(w.ctx, []jobstore.Ref{found[0].Ref}, jobstore.Dead)
		w.must(err)
		w.wantOrder([]int64{2, 3}, "keyed")
	},
	"KeyContinuesWhenItsDeadJobExpires": func(w *jobWorld) {
		w.holdKey()
		q := w.refusingFirst()
		q.DeadRetention = time.Millisecond
		w.start(w.store, jobs.Config{}, q)
		w.awaitEmpty()
		w.wantEffects(2, 3, 9)
	},
	"CancellingASuccessorDoesNotReleaseAHeldKey": func(w *jobWorld) {
		w.holdKey()
		w.change(jobs.Operator.Cancel, w.enqueue(keyedJob(4)))
		w.drain(w.refusingFirst(), jobs.Stats{})
	},
	"CancelledJobHoldsNothing": func(w *jobWorld) {
		dead := w.holdKey()
		w.change(jobs.Operator.Replay, dead)
		w.change(jobs.Operator.Cancel, dead)
		w.wantOrder([]int64{2, 3}, "keyed")
	},
	"ReplacedJobHoldsNothing": func(w *jobWorld) {
		first := w.enqueue(keyedJob(1))
		w.enqueue(keyedJob(2))
		w.must(w.Transact(w.ctx, func(tx any) error {
			_, err := jobs.ReplaceTx(w.ctx, w.store, tx, jobs.ByID(first.ID), keyedJob(3))
			return err
		}))
		w.drain(w.refusingFirst(), jobs.Stats{Done: 2})
		w.wantHolds(0)
	},
	"JobThatDiedBeforeTheUpgradeHoldsNothing": func(w *jobWorld) {
		db, first := parts.Of(w.store).Jobs, w.enqueue(keyedJob(1))
		found, err := db.Get(w.ctx, []outbox.ID{first.ID}, false)
		w.must(err)
		death := jobstore.Move{From: jobstore.Ready, To: jobstore.Dead, Error: "failed"}
		_, err = db.Move(w.ctx, []jobstore.Ref{found[0].Ref}, death)
		w.must(err)

		w.enqueue(keyedJob(2))
		w.drain(w.refusingFirst(), jobs.Stats{Done: 1})
	},
	"ParkedJobHoldsNothing": func(w *jobWorld) {
		w.enqueue(jobArgs{Kind: "parking", Key: "a", N: 1})
		w.enqueue(keyedJob(2))
		w.drain(w.refusingFirst(), jobs.Stats{Done: 1, Dead: 1})
	},
	"CompensatedJobHoldsNothing": func(w *jobWorld) {
		w.enqueue(keyedJob(1))
		next := w.enqueue(keyedJob(2), jobs.Retain(time.Hour))
		w.start(w.store, jobs.Config{}, w.writeOnDead(w.refusingFirst(), 0))
		w.awaitState(next, jobs.StateDone)
		w.wantHolds(0)
	},
}

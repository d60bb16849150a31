package storesuite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var jobLeases = jobTests{
	"JobOutlastsLeasesWhileThePoolIsFull": func(w *jobWorld) {
		store, fill := w.NewStore()
		var effects []int64
		probe := func() { _, _ = parts.Of(w.store).Jobs.Now(w.ctx) } // only its delay matters
		eventually.Unstalled(w.T, probe, func() error {
			n := int64(len(effects))
			effects = append(effects, n)
			return w.outlastLease(store, fill, jobArgs{N: n})
		})
		w.wantEffects(effects...)
	},
	"FrozenWorkerCannotComplete": func(w *jobWorld) {
		w.enqueue(jobArgs{N: 1})
		frozen, successor := w.gate(), w.gate()
		q := longJobs(func(ctx context.Context, job *jobs.Attempt, _ jobArgs) error {
			frozen.Pass()
			err := job.Checkpoint(ctx, "x",
				func(tx any) error { return w.write(ctx, tx, jobArgs{}) })
			w.want("Checkpoint", err, jobs.ErrLeaseLost)
			return w.complete(ctx, job, jobArgs{})
		})
		q.Workers = 1
		r, _ := w.start(w.store, jobs.Config{Lease: time.Hour}, q)
		frozen.Await(1)
		w.endLeases()
		w.start(w.replica(), jobs.Config{}, longJobs(w.completeAfter(successor)))
		successor.Await(1)
		frozen.Open()
		eventually.True(w.T, "the refusal", func() bool { return r.Stats().Lost == 1 })
		successor.Open()
		w.awaitEmpty()
		w.wantEffects(1)
	},
	"ExpiryRacesCompletion": func(w *jobWorld) {
		w.enqueueMany(10, jobArgs{})
		for range 2 {
			w.start(w.replica(), jobs.Config{},
				longJobs(func(ctx context.Context, job *jobs.Attempt, a jobArgs) error {
					if job.Info.Attempt == 1 {
						go w.moveRunning(jobstore.Move{To: jobstore.Ready, Priority: 1})
					}
					return w.complete(ctx, job, a)
				}))
		}
		w.awaitEmpty()
		w.wantEffects(0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	},
	"ExpirySparesARenewedLease": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{Kind: "twice"})
		w.abandon(3)
		w.must(w.moveRunning(jobstore.Move{To: jobstore.Ready, OnlyDue: true}))
		w.wantJob(ref, jobs.StateRunning, 1)
	},
	"JobThatKillsItsProcessEndsUpDead": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{Kind: "twice"})
		for _, priority := range []int{3, 1} {
			w.abandon(priority)
			w.endLeases()
			w.drain(txJobs(w.write), jobs.Stats{})
		}
		w.drain(txJobs(w.write, "twice"), jobs.Stats{Dead: 1})
		w.wantJob(ref, jobs.StateDead, 2)
	},
	"InterruptedJobsRestartOneAtATime": func(w *jobWorld) {
		w.enqueueMany(3, jobArgs{Kind: "twice"})
		w.abandon(3)
		w.endLeases()
		g := w.gate()
		w.start(w.store, jobs.Config{}, longJobs(w.completeAfter(g), "twice"))
		g.Await(1)
		w.awaitState(w.enqueue(jobArgs{N: 3}), jobs.StateRunning)
		backlog, err := jobs.OperatorOf(w.store).Count(w.ctx, 0)
		w.must(err)
		w.want("interrupted jobs still ready", backlog[1].Due, 2)
		g.Open()
		w.awaitEmpty()
		w.wantEffects(0, 1, 2, 3)
	},
	"LostClaimCostsNoAttempt": func(w *jobWorld) {
		ref := w.enqueue(jobArgs{}, jobs.Retain(time.Hour))
		db := &faultyJobDB{DB: parts.Of(w.store).Jobs}
		db.loseClaim.Store(true)
		w.start(faultyJobStore{w.store, db}, jobs.Config{Lease: time.Hour}, txJobs(w.write))
		w.awaitState(ref, jobs.StateDone)
		w.wantJob(ref, jobs.StateDone, 1)
	},
	"RunnerThatCannotRenewCancelsHandlers": func(w *jobWorld) {
		w.enqueue(jobArgs{})
		db, causes := &faultyJobDB{DB: parts.Of(w.store).Jobs}, make(chan error, 1)
		w.start(faultyJobStore{w.store, db}, jobs.Config{Lease: 500 * time.Millisecond},
			longJobs(func(ctx context.Context, _ *jobs.Attempt, _ jobArgs) error {
				if len(causes) == 0 && !db.down.Swap(true) {
					<-ctx.Done()
					causes <- context.Cause(ctx)
					db.down.Store(false)
				}
				return ctx.Err()
			}))
		w.awaitEmpty()
		w.want("cause", eventually.Receive(w.T, "the cancellation", causes), jobs.ErrLeaseLost)
	},
	"HandlerThatIgnoresItsTimeoutLosesTheJob": func(w *jobWorld) {
		ref, g := w.enqueue(jobArgs{Kind: "stuck"}), w.gate()
		r, _ := w.start(w.store, jobs.Config{Lease: time.Second},
			txJobs(func(_ context.Context, tx any, a jobArgs) error {
				defer g.Pass()
				return w.write(w.ctx, tx, a)
			}, "stuck"))
		w.awaitState(ref, jobs.StateDead)
		g.Open()
		eventually.True(w.T, "the refusal", func() bool { return r.Stats().Lost >= 2 })
		w.wantEffects()
	},
	"TimeoutIsChargedButWaitingIsNot": func(w *jobWorld) {
		w.enqueueMany(20, jobArgs{Kind: "brief"})
		var called atomic.Int64
		q := txJobs(func(ctx context.Context, _ any, _ jobArgs) error {
			called.Add(1)
			<-ctx.Done()
			return ctx.Err()
		}, "brief")
		q.Workers = 20
		w.drain(q, jobs.Stats{Dead: 20})
		w.want("handlers called", called.Load(), 20)
	},
	"ShutdownReleasesJobsUncharged": func(w *jobWorld) {
		polite, deaf, g := w.enqueue(jobArgs{}), w.enqueue(jobArgs{N: 1}), w.gate()
		_, stop := w.start(w.store, jobs.Config{},
			longJobs(func(ctx context.Context, _ *jobs.Attempt, a jobArgs) error {
				if a.N == 1 {
					g.Pass()
				}
				<-ctx.Done()
				return ctx.Err()
			}))
		g.Await(1)
		stop()
		w.wantJob(polite, jobs.StateReady, 0)
		w.wantJob(deaf, jobs.StateReady, 0)
	},
	"CancellationReachesRunningJobs": func(w *jobWorld) {
		waits, snoozes, g := w.enqueue(jobArgs{}), w.enqueue(jobArgs{N: 1}), w.gate()
		w.start(w.store, jobs.Config{Lease: 2 * time.Second},
			longJobs(func(ctx context.Context, _ *jobs.Attempt, a jobArgs) error {
				if g.Pass(); a.N == 0 {
					<-ctx.Done()
				}
				return jobs.Snooze(time.Hour)
			}))
		g.Await(2)
		w.change(jobs.Operator.Cancel, waits, snoozes)
		g.Open()
		w.awaitState(waits, jobs.StateDead)
		w.awaitState(snoozes, jobs.StateDead)
	},
}

// outlastLease runs a job for longer than its lease, while the store's pool is full and another
// runner looks for work. It returns when the job is done, with an error if it lost the lease.
func (w *jobWorld) outlastLease(store jobs.Store, fill func() func(), a jobArgs) error {
	ref, g, c := w.enqueue(a, jobs.Retain(time.Hour)), w.gate(), jobs.Config{Lease: 6 * time.Second}
	_, stop := w.start(store, c, longJobs(w.completeAfter(g)))
	defer stop()
	g.Await(1)
	release := sync.OnceFunc(fill())
	defer release()
	_, stopOther := w.start(w.store, c, longJobs(w.complete))
	defer stopOther()

	var lost error
	end := w.find(ref).At.Add(c.Lease) // only a renewal after the first lease gets here
	eventually.True(w.T, "renewals", func() bool {
		job := w.find(ref)
		if job.State != jobs.StateRunning || job.Attempts != 1 {
			lost = fmt.Errorf("the job is %v after %d attempts, want it to keep its first lease",
				job.State, job.Attempts)
		}
		return lost != nil || job.At.After(end)
	})
	release()
	g.Open()
	w.awaitState(ref, jobs.StateDone)
	return lost
}

// abandon claims the jobs of the kind "twice", like a process that is then killed.
func (w *jobWorld) abandon(priority int) {
	_, err := parts.Of(w.store).Jobs.Claim(w.ctx, jobstore.Claim{
		Queue: "q", Priority: priority, Types: []string{"jobtwice@1"}, Limit: 100, Lease: time.Hour,
	})
	w.must(err)
}

func (w *jobWorld) endLeases() { w.must(w.moveRunning(jobstore.Move{To: jobstore.Running})) }

func (w *jobWorld) moveRunning(m jobstore.Move) error {
	db := parts.Of(w.store).Jobs
	m.From = jobstore.Running
	refs, err := db.Due(w.ctx,
		jobstore.Scan{Queue: "q", State: m.From, Ahead: 2 * time.Hour, Limit: 100})
	if err == nil {
		_, err = db.Move(w.ctx, refs, m)
	}
	return err
}

type faultyJobStore struct {
	jobs.Store
	db jobstore.DB
}

func (s faultyJobStore) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, s.db)
}

// faultyJobDB can lose a claim's answer, fail renewals and report another time.
type faultyJobDB struct {
	jobstore.DB
	loseClaim, down atomic.Bool
	now             time.Time
}

func (d *faultyJobDB) Now(context.Context) (time.Time, error) { return d.now, nil }

func (d *faultyJobDB) Claim(ctx context.Context, c jobstore.Claim) ([]jobstore.Claimed, error) {
	claimed, err := d.DB.Claim(ctx, c)
	if len(claimed) > 0 && d.loseClaim.Swap(false) {
		return nil, errors.New("connection reset")
	}
	return claimed, err
}

func (d *faultyJobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	r, err := d.DB.Reserve(ctx)
	run := r.Run
	r.Run = func(ctx context.Context, f func(jobstore.Statements) error) error {
		if d.down.Load() {
			return errors.New("connection refused")
		}
		return run(ctx, f)
	}
	return r, err
}

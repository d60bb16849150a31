package jobs_test

import (
	"context"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestCancelFindsTheJobThatReplacedItsTargetMeanwhile(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"postgresql", "mysql"} {
		w, ctx, target := newWorld(t, engine), t.Context(), jobs.ByUnique(reminder)
		w.enqueue(reminder)
		var replacement jobs.Ref
		other := jobtest.Unhurried(w.store)
		store := racingStore{other, sync.OnceFunc(func() {
			w.must(w.transact(ctx, func(tx any) (err error) {
				replacement, err = jobs.ReplaceTx(ctx, other, tx, target, reminder)
				return err
			}))
		})}
		w.must(w.transact(ctx, func(tx any) error {
			if engine == "postgresql" {
				w.must(execIn(ctx, tx, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"))
			}
			m, err := jobs.CancelTx(ctx, store, tx, target)
			w.want(engine+": waiting jobs", m.Waiting, 1)
			return err
		}))
		r, err := parts.Of(w.store).Jobs.Editor().Inspect(ctx, replacement.ID)
		w.must(err)
		w.want(engine+": the replacement is cancelled", r.Cancel, true)
	}
}

// racingStore calls interrupt before a caller's transaction locks a job.
type racingStore struct {
	jobs.Store
	interrupt func()
}

func (s racingStore) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, racingDB{parts.Of(s.Store).Jobs, s.interrupt})
}

type racingDB struct {
	jobstore.DB
	interrupt func()
}

func (d racingDB) In(ctx context.Context, tx any) (jobstore.Statements, error) {
	s, err := d.DB.In(ctx, tx)
	return racingTx{s, d.interrupt}, err
}

type racingTx struct {
	jobstore.Statements
	interrupt func()
}

func (s racingTx) Editor() jobstore.Editor {
	return racingEditor{s.Statements.Editor(), s.interrupt}
}

type racingEditor struct {
	jobstore.Editor
	interrupt func()
}

func (e racingEditor) Hold(
	ctx context.Context, seq int64, wait bool,
) (*jobstore.Record, error) {
	e.interrupt()
	return e.Editor.Hold(ctx, seq, wait)
}

// After a replay, a twin can wait while a later job of its key runs. If that job fails, it is
// retried after the twin, and undoes the twin's work.
func TestTwinStopsCountingOnceARunningJobFollowsIt(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w, revoke := newWorld(t, engine), uniqueJob{Kind: "revoke", By: "a"}
		w.enqueue(revoke, uniqueJob{Kind: "grant", By: "a"})
		w.exec("UPDATE job SET state = 'running' WHERE type = 'grant'")
		w.want("duplicate", w.enqueue(revoke).Duplicate, false)
		w.await("SELECT count(*) FROM job WHERE state = 'running'", 1)
	})
}

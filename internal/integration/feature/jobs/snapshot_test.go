package jobs_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/feature/jobtest"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestChangeWithAFullPoolMissesNoNewerJob(t *testing.T) {
	t.Parallel()
	for _, engine := range withPooler("postgresql", "mysql") {
		w := newWorld(t, engine)
		app := open(t, w.url)
		store, ctx := jobtest.Unhurried(app.store), t.Context()
		for _, name := range []string{"cancel", "reschedule", "replace"} {
			job := uniqueJob{Kind: "grant", By: name}
			change := func(tx any) (err error) {
				defer app.fill()()
				switch target := jobs.ByUnique(job); name {
				case "cancel":
					_, err = jobs.CancelTx(ctx, store, tx, target)
				case "reschedule":
					_, err = jobs.RescheduleTx(ctx, store, tx, target, jobs.After(time.Hour))
				default:
					_, err = jobs.ReplaceTx(ctx, store, tx, target, job)
				}
				return err
			}
			refs := []jobs.Ref{w.enqueue(job)}
			w.enqueue(uniqueJob{Kind: "revoke", By: name}) // makes the next grant a standby
			err := app.withSnapshot(engine, func(tx any) error {
				refs = append(refs, w.enqueue(job))
				return change(tx)
			})
			if engine != "mysql" {
				w.want(engine+" asks for a repetition", sqlState(err), "40001")
				err = app.withSnapshot(engine, change)
			}
			w.must(err)
			for _, ref := range refs {
				r, err := parts.Of(w.store).Jobs.Editor().Inspect(ctx, ref.ID)
				w.must(err)
				w.want(engine+" "+name, r.Cancel || r.AvailableAt.After(r.Now), true)
			}
		}
	}
}

func TestChangeWithoutASecondConnectionFailsUnlessItHasFoundTheJob(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"postgresql", "mysql"} {
		w := newWorld(t, engine)
		cancel := func(target jobs.Target, cause error) error {
			return w.withSnapshot(engine, func(tx any) error {
				store := withoutSecondConnection{w.store, cause}
				m, err := jobs.CancelTx(t.Context(), store, tx, target)
				w.want("found the job", m.Waiting == 1, err == nil)
				return err
			})
		}
		brief := errors.New("too many connections")
		w.must(cancel(jobs.ByID(w.enqueue(reminder).ID), brief))
		w.enqueue(reminder)
		w.want("code", sqlState(cancel(jobs.ByUnique(reminder), brief)), "40001")
		lasting := cancel(jobs.ByUnique(reminder), eventstore.ErrUnsupported)
		w.want("a lasting failure is refused", lasting != nil, true)
		w.want("its code", sqlState(lasting), "")
	}
}

// withoutSecondConnection has a full pool, and fails with err to connect beyond it.
type withoutSecondConnection struct {
	jobs.Store
	err error
}

func (s withoutSecondConnection) Parts() storage.Parts {
	return storetest.WithJobs(s.Store, fullDB{parts.Of(s.Store).Jobs, s.err})
}

type fullDB struct {
	jobstore.DB
	err error
}

func (fullDB) Spare() bool { return false }

func (d fullDB) Overflow(context.Context, jobstore.Read) error { return d.err }

func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// longJob is longer than a job's lease of 30 s, and shorter than its timeout.
const longJob = 50 * time.Second

func TestLongJobKeepsItsLeaseBesideAnotherReplica(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		var starts atomic.Int32
		w.Before = func(ctx context.Context, _, _ string) error {
			starts.Add(1)
			return simulate.Sleep(ctx, longJob)
		}
		w.Start(simulate.Roles("work"))
		w.Start(simulate.Roles("work"))
		store.Await(store.Job(1))
		w.Want("starts", starts.Load(), 1)
	})
}

// A worker learns of a cancellation when it renews the job's lease.
func TestCancelledJobIsInterruptedAndCanRecordItsWork(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store, id := w.Single(), uuid.New()
		var interrupted atomic.Bool
		w.Before = func(ctx context.Context, _, _ string) error {
			interrupted.Store(simulate.Sleep(ctx, longJob) != nil)
			return nil
		}
		w.Start(simulate.Roles("work"))
		job := store.Job(1, jobs.WithID(id))
		simulate.Pass(2 * time.Second)
		w.Command(0, "jobs cancel "+id.String()+write)
		simulate.Pass(15 * time.Second)
		w.Want("interrupted", interrupted.Load(), true)
		w.Want("effects", store.Applied(job), 1)
		w.Want("unfinished jobs", store.Int("SELECT count(*) FROM job WHERE state <> 'done'"), 0)
	})
}

// SQLite has no queue for its write lock, so a process must leave gaps between its transactions.
func TestBusySQLiteProcessLetsAnotherWrite(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		busy := w.Single()
		other, done := busy.Reopen(), make(chan error, 1)
		const writes, limit = 5, 20
		turns := 0
		for written, waiting := 0, false; written < writes && turns < limit; turns++ {
			w.Must(busy.Transact(w.Context(), func(*sql.Tx) error {
				if !waiting {
					waiting = true
					go func() {
						done <- other.Transact(w.Context(), func(*sql.Tx) error { return nil })
					}()
				}
				select {
				case err := <-done:
					written, waiting = written+1, false
					return err
				// A handler's work. It ends between two of the other process's polls.
				case <-time.After(110*time.Millisecond + time.Microsecond):
					return nil
				}
			}))
		}
		w.Want("the other process starved", turns == limit, false)
	})
}

// congested is a store whose connections are slow to come free.
type congested struct{ *events.Store }

func (c congested) InTx(
	ctx context.Context, p inboxstore.InTxParams[*sql.Tx],
) (inboxstore.InTxResult, error) {
	time.Sleep(15 * time.Second)
	return c.Store.InTx(ctx, p)
}

func TestWaitingForAConnectionCostsNoAttempt(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		deliver := func(s inbox.Store[*sql.Tx]) inbox.Outcome {
			ctx, cancel := context.WithTimeout(w.Context(), 40*time.Second)
			defer cancel()
			outcome, _ := inbox.New("books", s, map[string]inbox.Route[*sql.Tx]{
				"thing.happened@1": func(context.Context, *sql.Tx, *outbox.Message) error {
					<-ctx.Done()
					return nil
				},
			}).Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark}).
				Handle(ctx, &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1})
			return outcome
		}
		w.Want("outcome after a wait", deliver(congested{store.Store}), inbox.OutcomeFailed)
		w.Want("attempts", store.Int("SELECT count(*) FROM inbox_attempt"), 0)
		w.Want("outcome without a wait", deliver(store.Store), inbox.OutcomeParked)
	})
}

//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestStoredErrorsSayWhatHappened(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		store.Job(1)
		store.Job(2)
		w.Before = func(ctx context.Context, _, label string) error {
			if label == "job 1" {
				panic("a secret")
			}
			return simulate.Sleep(ctx, time.Hour)
		}
		w.Start(func(c *service.Config) { c.Jobs.Timeout = time.Second })
		simulate.Pass(20 * time.Second)
		w.Command(0, "jobs list").Has(`panic with a string at reasons_test.go:\d+`,
			`the handler timed out after 1s`)
	})
}

func TestStatusTellsFailingKeysFromABurst(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		w.Start()
		simulate.Pass(5 * time.Second)
		store.Event(outbox.After(time.Hour), outbox.HoldingKey())
		store.Exec("UPDATE outbox SET last_error = 'inbox: consumer capturer: " +
			"the message timed out while it waited for other messages'")
		w.Status().Lacks(`refused event`)

		store.Exec("UPDATE outbox SET attempts = 1, available_at = 1, last_error = 'hung'")
		w.Status().Has(`keys held by a refused event: 1\n error: hung`)
	})
}

func TestDuplicateCanLeaveItsTwinDelayed(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		enqueue := func(options ...jobs.Option) simulate.Output {
			w.Must(store.Transact(w.Context(), func(tx *sql.Tx) error {
				args := events.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max}
				_, err := store.EnqueuePaymentCaptureV1(w.Context(), tx, args, options...)
				return err
			}))
			return w.Command(0, "jobs list")
		}
		enqueue(jobs.After(24 * time.Hour))
		enqueue(jobs.KeepTwinTime()).Has(`delayed, due in 24h`).Lacks(`ready`)
		enqueue().Has(`ready`).Lacks(`delayed`)
	})
}

func TestStatusListsDeclaredTypesAsIgnoredOnlyOnRequest(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		store.Event()
		store.Exec("UPDATE outbox SET type = 'charge.captured'")
		w.Start()
		simulate.Pass(15 * time.Second)
		w.Status().Lacks(`IGNORED TYPE`)
		w.Status("--all").Has(`^capturer charges charge.captured@1 1$`)
	})
}

func TestVerifyNamesALockInsteadOfHanging(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		w.Must(store.Transact(w.Context(), func(*sql.Tx) error {
			w.Command(1, "verify").Has(`PROBLEM database: .*write lock`)
			return nil
		}))
	})
}

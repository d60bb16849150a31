//go:build servers

package reconcile_test

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const repair = "reconcile --type charge.created --repair"

func TestRepairEnqueuesOnlyWithWriteAndIsLogged(t *testing.T) {
	onEachEngine(t, func(w *world) {
		key := w.charge(2 * time.Hour).String()
		w.run("reconcile", 1, key)
		w.run("reconcile --newer 1h", 0, "No events are missing.")
		w.run("reconcile --newer 1m", 2, "grace period")
		w.run("reconcile --type charge.lost", 2, "is not an event")
		w.run("reconcile --write", 2, "needs --repair")
		w.run("reconcile --repair --write --reason x", 2, "invoice.issued@1; it needs a derived id")
		w.run(repair, 0, "1 charge.created@1 event would be enqueued")
		w.run(repair+" --write", 2, "--reason is required")
		w.run("log", 0, "No operator actions")
		w.run("reconcile --json", 1, `{"type":"charge.created@1","key":"`+key+`","since":"`)

		w.run(repair+" --write --reason import", 0, "1 charge.created@1 event was enqueued")
		w.run("log --json", 0,
			`"reconcile","selection":"type=charge.created@1","events":1,"reason":"import"`)
		w.run("events list --json", 0,
			outbox.DerivedID(w.store.DeclaredHandlers().Service, "charge.created", key).String())
		w.run(repair+" --write --reason again", 0, "0 charge.created@1 events")
		w.relay(nil)
		w.run("reconcile", 0, "No events are missing.")
	})
}

func TestRepairContinuesAfterRejectingAnotherRowsEvent(t *testing.T) {
	onEachEngine(t, func(w *world) {
		first, second := w.charge(2*time.Hour), w.charge(time.Hour)
		w.rebuild = func(string) (uuid.UUID, error) { return second, nil }
		w.run(repair+" --write --reason import", 2, "1 of the rows could not be repaired")
		w.run("log --json", 0, `"events":1,`)
		w.wantMissing(w.store, first.String())
	})
}

func TestVerifyChecksReconciledTables(t *testing.T) {
	onEachEngine(t, func(w *world) {
		const problem = "PROBLEM  reconcile: reconcile charge.created@1"
		w.charge(time.Hour)
		w.run("verify", 0, "ok       reconcile")
		w.exec(`ALTER TABLE charges DROP COLUMN created_at`)
		w.run("verify", 1, problem)
		w.run("reconcile", 2, "created_at")
		w.exec(`ALTER TABLE charges ADD COLUMN created_at text DEFAULT 'soon'`)
		w.run("verify", 1, problem)
	})
}

type observer func(metrics.Measurement)

func (o observer) Observe(m metrics.Measurement) { o(m) }

func TestRelayCommandReportsMissingEventsAndFailedChecks(t *testing.T) {
	onEachEngine(t, func(w *world) {
		w.charge(time.Hour)
		w.exec(`DROP TABLE "order"`)
		ctx, cancel := context.WithTimeout(w.Context(), eventually.Patience)
		defer cancel()
		var got []any
		w.config = servicetest.OnBroker(w.store, servicetest.Publishing(broker{}),
			w.config.Service.Handlers.Types)
		w.config.Service.Relay.Observer = observer(func(m metrics.Measurement) {
			if m.Metric == metric.MissingEvents || m.Metric == metric.ReconcileErrors {
				got = append(got, m.Metric, m.LabelValues[0], m.Value)
			}
			if m.Metric == metric.ReconcileErrors {
				cancel()
			}
		})
		operate.Run(ctx, w.config,
			operate.Process{Args: []string{"relay"}, Stdout: io.Discard, Stderr: io.Discard})
		want := []any{
			metric.MissingEvents, "charge.created@1", 1.0,
			metric.ReconcileErrors, "invoice.issued@1", 1.0,
		}
		if !slices.Equal(got, want) {
			w.Errorf("got %v, want %v", got, want)
		}
	})
}

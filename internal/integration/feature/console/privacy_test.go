//go:build servers

package console_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestPersonalDataIsMaskedUntilRevealed(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		dead, unknown := w.kill(sample.Placed, 2), sample.Placed
		unknown.Version = 9
		strange := w.kill(unknown, 1)[0]
		job, err := w.EnqueueJob(w.Context(),
			events.ReceiptSendV2{ChargeID: uuid.Max, Email: secret})
		w.must(err)
		operate.Run(w.Context(), servicetest.OnStore(w.Store), operate.Process{
			Args:   []string{"dead", "replay", "--write", "--reason=x", "--error=a b\n" + secret},
			Stdout: io.Discard, Stderr: io.Discard, User: "cli",
		})
		pages := []string{
			"dead", "parked", "event?id=" + dead[0], "event?id=" + strange,
			"event?id=" + w.park(), "event?id=" + job.ID.String(),
		}
		masked := func() {
			for _, address := range append(pages, "", "audit", "jobs", "confirm?do=dead+replay") {
				w.get(address).is(200).lacks(secret, markup)
			}
			w.post("search", "list=dead&error="+secret).is(403).lacks(secret)
		}
		masked()
		w.get("event?id=" + dead[0]).has("TEA")
		w.get("event?id="+strange).lacks("TEA", "sku")

		w.post("reveal", "reason=+").is(400)
		w.want("redirect", w.post("reveal", "reason=ticket+9&back=//127.0.0.1:1/").address, "")
		for _, address := range pages {
			w.get(address).has(secret).lacks(markup)
		}
		w.get("audit").lacks(secret)
		w.want("audit", w.logged("reveal dead"), "[on-call, ticket 9, 3]")
		found := w.post("search", "list=dead&error=refused&key="+secret+"-1")
		w.want("search", found.ids(), dead[1:])
		w.want("term in address", strings.Contains(found.address, secret), false)

		for _, access := range []console.Access{
			{Actor: "another", Write: true, Reveal: true}, {Actor: "on-call", Write: true},
		} {
			w.access.Store(&access)
			masked()
			w.get(found.address).is(403)
			w.get("confirm?do=dead+discard&private=" + found.form().Get("private")).is(403)
		}
		w.post("reveal", "reason=x").is(403)
	})
}

type unaudited struct{ storage.Operator }

func (unaudited) RecordAction(
	context.Context, storage.RecordActionParams,
) (storage.RecordActionResult, error) {
	return storage.RecordActionResult{}, errors.New("disk full")
}

func TestNothingIsRevealedOrChangedWithoutAnAuditEntry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite/payments")
	id := w.kill(sample.Placed, 1)[0]
	w.serve(unaudited{w.Store})
	w.post("reveal", "reason=x&back=dead").is(503).lacks(secret)
	w.get("event?id=" + id).is(503).lacks(secret)
	w.get("confirm?do=dead+discard").submit().is(503)
	w.want("dead letters", w.count(storage.StateDead), 1)
}

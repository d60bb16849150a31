//go:build servers

package endpoints_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// withScope returns a copy of a store's parts, as a catalogue with "scope: tenant" has them.
func withScope(store parts.Holder) *parts.Store {
	scoped := *parts.Of(store)
	scoped.Scope = outbox.Scope{Header: "tenant"}
	return &scoped
}

func TestJobFinishesOnlyItsTenantsRequest(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		s := connect(t, name, url, func(job uuid.UUID) (string, error) { return job.String(), nil })
		scoped, unscoped := withScope(s.store), parts.Of(s.store)
		endpoint := &idempotency.Endpoint{Name: "charge.pay", Finish: true}
		request := idempotency.Request{Scope: "ann", Key: uuid.NewString()}

		// send returns the response, or "" while the job is unfinished.
		started := 0
		send := func(store *parts.Store, tenant string) string {
			ctx := outbox.ContextWithHeader(t.Context(), "tenant", tenant)
			got, err := idempotency.Finish(ctx, store, endpoint, request,
				func(context.Context, any) (events.PaymentCaptureV1, error) {
					started++
					return events.PaymentCaptureV1{ChargeID: uuid.New(), AccountID: uuid.New()}, nil
				})
			if !errors.Is(err, idempotency.ErrInFlight) {
				must(t, err)
			}
			return string(got.Body)
		}

		// The second round finds keys whose ttl has passed, but which no sweep has reviewed.
		for round := 1; round <= 2; round++ {
			equal(t, "north's first response", send(scoped, "north"), "")
			equal(t, "south's first response", send(scoped, "south"), "")
			jobstest.Drain(t, s.store, s.queue)

			north, south := send(scoped, "north"), send(scoped, "south")
			if north == "" || south == "" || north == south {
				t.Fatalf("got %q and %q, want the results of two jobs", north, south)
			}
			equal(t, "response of a replica without a scope", send(unscoped, "north"), north)
			equal(t, "started requests", started, 2*round)
			passHours(t, name, db, 25)
		}

		// A key that a replica without a scope has stored also lasts for its ttl after the job.
		equal(t, "first response without a scope", send(unscoped, "north"), "")
		jobstest.Drain(t, s.store, s.queue)
		equal(t, "retry with a scope", send(scoped, "north"), send(unscoped, "north"))
		equal(t, "started requests", started, 5)
		passHours(t, name, db, 25)
		equal(t, "request after the ttl", send(scoped, "north"), "")
		equal(t, "started requests", started, 6)
	})
}

func TestTenantsHaveTheirOwnKeysWithoutADatabase(t *testing.T) {
	t.Parallel()
	store := new(events.Store)
	outboxtest.WithoutDatabase(t, store)
	endpoint := &idempotency.Endpoint{Name: "charge.create"}
	request := idempotency.Request{Scope: "ann", Key: uuid.NewString()}

	for _, isRetry := range []bool{false, true} {
		for _, tenant := range []string{"north", "south"} {
			ctx := outbox.ContextWithHeader(t.Context(), "tenant", tenant)
			got, err := idempotency.Do(ctx, withScope(store), endpoint, request,
				func(context.Context, any) ([]byte, error) { return []byte(tenant), nil })
			must(t, err)
			equal(t, "response", string(got.Body), tenant)
			equal(t, "replayed", got.Replayed, isRetry)
		}
	}
}

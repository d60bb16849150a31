//go:build servers

package console_test

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// workOf stores a dead letter, a parked message, a pending event and a job of one request.
func (w *world) workOf(tenant, request string) (ids map[string]string) {
	ids = map[string]string{}
	enqueue := func(t outbox.EventType) string {
		return w.enqueue(t, request, outbox.WithHeader("tenant", tenant),
			outbox.WithHeader("request-id", request)).String()
	}
	consumer := w.Consumer("loyalty", func(sample.Order) error { return errRefused })

	ids["parked"] = enqueue(sample.Placed)
	ids["dead"] = enqueue(sample.Invoiced) // holds its key, so that the next event stays pending
	w.relay(func(ctx context.Context, m *outbox.Message) error {
		if m.Type == sample.Invoiced.Name {
			return errRefused
		}
		_, err := consumer.Handle(ctx, m)
		return err
	}, func() bool { return slices.Contains(w.listed("dead"), ids["dead"]) })
	ids["pending"] = enqueue(sample.Invoiced)

	ctx := outbox.ContextWithHeader(w.Context(), "tenant", tenant)
	job, err := w.EnqueueJob(outbox.ContextWithHeader(ctx, "request-id", request),
		events.ReceiptSendV1{ChargeID: uuid.Max})
	w.must(err)
	ids["jobs"] = job.ID.String()
	return ids
}

func TestPropagatedHeadersAreShownAndSelectRows(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		const tenant = `a&b<é>=%_\1`
		w.workOf(tenant+"2", "request-10") // both values begin with the other request's
		own := w.workOf(tenant, "request-1")
		filter := "tenant=" + tenant

		for list, group := range map[string]string{
			"pending": "events", "dead": "dead", "parked": "inbox", "jobs": "jobs",
		} {
			want := []string{own[list]}
			links := w.get("event?id=" + own[list]).lacks(secret).all(`href="(\w+\?header=.*?)"`)
			w.want("headers on the page", len(links), 2)
			for _, link := range links {
				w.want(link, w.listed(link), want)
			}
			found := w.post("search", "list="+list+"&header="+url.QueryEscape(filter))
			w.want(list, found.ids(), want)

			p := w.command(group + " list --json --header " + filter)
			w.want(p.address, p.all(`"id":"(.*?)"`), want)
			w.command(group+" show "+own[list]).has(filter, "request-id=request-1").
				lacks(secret + "-h")
			w.command(group + " show --json " + own[list]).has(`"request-id":"request-1"`)
		}

		for _, change := range []string{"dead replay", "inbox replay", "jobs cancel"} {
			w.command(change + " --json --header " + filter).has(`"events":1,`)
		}
		w.get("confirm?do=dead+discard&header=" + url.QueryEscape(filter)).submit().has("1 of 1")
		w.want("audit", w.selections("dead discard"), []string{"header=" + filter})

		// A filter would reveal whether a row has a guessed value of any other header.
		for _, text := range []string{"user=" + secret + "-h", "tenant", "tenant="} {
			w.get("dead?header=" + url.QueryEscape(text)).is(400)
			w.command("dead list --header " + text).has("one of [request-id tenant]")
		}
	})
}

func TestHistoryFindsARequestId(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		request := uuid.NewString()
		own, other := w.workOf("1042", request), w.workOf("1042", "another")
		want := slices.Sorted(maps.Values(own))

		p := w.post("search", "id="+request).has("<h1>request-id " + request)
		w.want("page", slices.Sorted(slices.Values(p.section("history").ids())), want)
		w.command("history " + request).has(want...).has("found by their header request-id").
			lacks(slices.Collect(maps.Values(other))...)

		// Tenants may have equal keys, so each entry names its own.
		p.section("history").has("tenant 1042")
		w.command("history " + request).has("tenant=1042")

		// A key's history does not gain the work of a tenant with the same id.
		order, err := w.Enqueue(w.Context(), sample.Order{Type: sample.Placed, Key: "1042"})
		w.must(err)
		w.want("key", w.get("key?key=1042").section("history").ids(), []any{order})
	})
}

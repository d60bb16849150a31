package outboxtest

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Store is an outbox with transactions of type Tx. Generated stores and MemStore implement it.
type Store[Tx any] interface {
	storage.Store
	// Transact runs f in a transaction, which commits if f returns nil.
	Transact(ctx context.Context, f func(tx Tx) error) error
}

// newest is how many events are looked at to find those of a transaction.
const newest = 100_000

// Enqueued returns the events of type E that tx has enqueued so far, in order:
//
//	placed := outboxtest.Enqueued[events.OrderPlacedV1](t, store, tx)
//
// SQLite does not record which transaction wrote a row, so on SQLite Enqueued, RequireEnqueued and
// RequireNotEnqueued see all pending events visible to tx, including those committed earlier.
func Enqueued[E outbox.Event, Tx any](t testing.TB, store Store[Tx], tx Tx) []E {
	t.Helper()
	var zero E
	var found []E
	for _, m := range listEnqueued(t, store, tx) {
		if m.TypeName() != zero.EventType().String() {
			continue
		}
		var e E
		if err := payload.Unmarshal(m.Payload, &e); err != nil {
			t.Fatalf("outboxtest: decode %v: %v", m, err)
		}
		found = append(found, e)
	}
	return found
}

// RequireEnqueued fails and stops the test unless tx has enqueued exactly the events in want, in
// order. It ignores events of other types. It returns the matching messages, with their ids, keys
// and headers.
//
// A failure prints a diff of the payloads, including personal data. Use Ignoring for fields whose
// values the test cannot predict.
func RequireEnqueued[Tx any](
	t testing.TB, store Store[Tx], tx Tx, want ...outbox.Event,
) []outbox.Message {
	t.Helper()
	if len(want) == 0 {
		t.Fatal("outboxtest: no events given; use RequireNotEnqueued to check for none")
	}
	e := expect(t, want)
	got, others := e.split(listEnqueued(t, store, tx))
	e.compare(t, "enqueued", got, others)
	return got
}

// RequireNotEnqueued fails and stops the test if tx has enqueued an event of one of the given
// types, regardless of payload. If no types are given, any event fails the test.
//
//	outboxtest.RequireNotEnqueued(t, store, tx, events.OrderCancelledV1{})
func RequireNotEnqueued[Tx any](t testing.TB, store Store[Tx], tx Tx, types ...outbox.Event) {
	t.Helper()
	unwanted := expectation{types: typesOf(types)}
	got, _ := unwanted.split(listEnqueued(t, store, tx))
	if len(got) > 0 {
		t.Fatalf("the transaction has enqueued:\n%s", strings.Join(unwanted.text(got), "\n"))
	}
}

// RequirePublished publishes all committed events that are due. It fails and stops the test unless
// those of the wanted types are exactly the events in want, in any order. It returns their messages
// in the order of want, ready to pass to a consumer. Events of other types are published too, so
// later calls do not see them. If want is empty, any event fails the test.
//
// Use it to test code that commits its own transaction. No other relay may run on the database.
func RequirePublished(
	t testing.TB, store storage.Store, want ...outbox.Event,
) []outbox.Message {
	t.Helper()
	e := expect(t, want)
	var broker RecordingPublisher
	relay, err := outbox.NewRelay(store, &broker,
		outbox.Config{Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		_, err = relay.RunOnce(t.Context())
	}
	if err != nil {
		t.Fatalf("outboxtest: publish: %v", err)
	}
	got, others := e.split(broker.Messages())
	got = e.arrange(got)
	e.compare(t, "published", got, others)
	return got
}

func listEnqueued(t testing.TB, store storage.Store, tx any) []outbox.Message {
	t.Helper()
	if own, ok := tx.(*MemTx); ok {
		tx = own.tx
	}
	p := eventstore.ListEnqueuedParams{Newest: newest}
	r, err := parts.Of(store).Lister.ListEnqueued(t.Context(), tx, p)
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	return convert.Map(r.Messages, consumerstore.MessageOf)
}

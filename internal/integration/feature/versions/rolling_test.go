//go:build servers

package versions_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"

	old "github.com/outboxgen/outboxgen/internal/integration/transport/external/adoption/events"
	next "github.com/outboxgen/outboxgen/internal/integration/transport/registry/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// TestADeployStrandsNoMessage rolls a consumer forward, back and forward again. The new release
// handles the new version only, and is given the old one as that. There are messages of both
// versions under way all the time, and from before: dead letters of the outbox, messages that the
// old release gave up on, and the whole stream for a consumer that is new.
func TestADeployStrandsNoMessage(t *testing.T) {
	t.Parallel()
	s := tables(t)
	_, err := s.pool.Exec(t.Context(), `CREATE TABLE booking (consumer text, order_id uuid,
		currency text, PRIMARY KEY (consumer, order_id))`)
	s.must(err)
	s.place(5, s.writeOld)
	relay, err := outbox.NewRelay(s.oldStore, refusing{}, outbox.Config{Logger: silent()})
	s.must(err)
	_, err = relay.RunOnce(t.Context())
	s.must(err)
	s.connect()
	ledger, reports := s.durable("ledger"), s.durable("reports")
	oldReader := func() *reader {
		return s.subscribeTo(ledger, old.NewLedger(s.oldStore, oldLedger{}))
	}
	newReader := func() *reader {
		return s.subscribeTo(ledger, next.NewLedger(s.newStore, newLedger{}))
	}

	first := oldReader()
	s.place(orders, s.writeOld)
	eventually.True(s, "some were given up on", func() bool {
		return query[int](s, `SELECT count(*) FROM inbox_dead WHERE blocking`) > 0
	})
	forward := newReader() // beside the old one
	s.place(orders, s.writeOld, s.writeNew)
	first.stop()
	s.place(orders, s.writeNew, s.writeOld)
	forward.stop()
	back := oldReader()
	s.place(orders, s.writeNew, s.writeOld)
	eventually.True(s, "the new version waits",
		func() bool { return back.Stats().UnknownVersion > 0 })
	again := newReader()
	back.stop()

	letters, err := s.newStore.ListDeadLetters(t.Context(),
		storage.ListDeadLettersParams{Limit: 100})
	s.must(err)
	var ids []storage.ID
	for _, l := range letters.DeadLetters {
		ids = append(ids, l.ID)
	}
	_, err = s.newStore.ReplayDeadLetters(t.Context(), storage.ReplayDeadLettersParams{IDs: ids})
	s.must(err)
	s.replayLedger()

	newcomer := s.subscribeTo(reports, next.NewReports(s.newStore, newReports{}))
	booked := func(consumer string) int {
		return query[int](s, `SELECT count(*) FROM booking WHERE consumer = $1`, consumer)
	}
	eventually.True(s, "every order is booked, and reported", func() bool {
		return booked("ledger") == s.placed && booked("reports") == s.placed
	})
	eventually.Equal(s, "nothing is dead",
		func() int { return query[int](s, `SELECT count(*) FROM inbox_dead`) }, 0)
	for name, r := range map[string]*reader{
		"first": first, "forward": forward, "back": back, "again": again, "newcomer": newcomer,
	} {
		if got := r.Stats(); got.Malformed+got.Ignored != 0 {
			t.Errorf("%s: got %+v, want no message that is malformed or ignored", name, got)
		}
	}
	// An attempt is refunded after the commit.
	eventually.Equal(t, "messages of the new version that have used up attempts", func() int {
		return query[int](s, `SELECT count(*) FROM inbox_attempt
			WHERE version > 1 AND attempts > begun::int`)
	}, 0)
}

// TestAnEventThatOnlyTheNextReleaseKnowsWaitsForIt rolls a consumer forward, back and forward
// again. The next release handles an event that the old one does not have in its catalogue.
func TestAnEventThatOnlyTheNextReleaseKnowsWaitsForIt(t *testing.T) {
	t.Parallel()
	s := open(t)
	everything, err := s.stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{
		Durable: "everything", MaxDeliver: -1, MaxAckPending: -1, AckWait: 2 * time.Second,
	})
	s.must(err)
	write := func(tx pgx.Tx, order uuid.UUID) error {
		_, err := s.newStore.EnqueueInvoiceWrittenV1(t.Context(), tx,
			next.InvoiceWrittenV1{OrderID: order})
		return err
	}
	oldReader := func() *reader { return s.subscribeTo(everything, s.oldReader()) }
	// With a catalogue, the inbox announces its events as a generated one does. The old release
	// would otherwise park them after a minute, although the new one is running.
	config := inbox.Config{Catalogue: inbox.Catalogue{Service: next.Service}}
	newReader := func() *reader {
		return s.subscribeTo(everything, inbox.New("invoices", s.newStore,
			map[string]inbox.Route[pgx.Tx]{"invoice.written@1": inbox.RouteTo(func(
				ctx context.Context, tx pgx.Tx, _ *outbox.Message, e next.InvoiceWrittenV1,
			) error {
				return writeInvoice(ctx, tx, "new", e.OrderID)
			})}).Configure(config))
	}
	first := oldReader()
	s.place(orders, write)
	eventually.True(s, "all were handed back",
		func() bool { return first.Stats().UnknownVersion >= orders })
	forward := newReader() // beside the old one
	s.place(orders, write)
	first.stop()
	back := oldReader()
	forward.stop()
	s.place(orders, write)
	eventually.True(s, "the event waits", func() bool { return back.Stats().UnknownVersion > 0 })
	newReader()
	eventually.Equal(s, "each had its effect", func() int { return s.invoices() }, s.placed)
	back.stop()
	for _, r := range []*reader{first, back} {
		// The broker may deliver an applied event again, which either release acknowledges.
		if got := r.Stats(); got.Ignored != 0 || got.Acknowledged != got.Duplicates {
			t.Errorf("got %+v, want only duplicates acknowledged by the old release", got)
		}
	}
}

// replayLedger has the consumer handle again what it gave up on.
func (s *shop) replayLedger() {
	s.Helper()
	list, err := s.newStore.ListDeadMessages(s.Context(),
		inboxstore.ListDeadMessagesParams{
			Filter: inboxstore.Filter{Consumer: "ledger"}, Limit: 1000,
		})
	s.must(err)
	p := inboxstore.ReplayDeadMessagesParams{Consumer: "ledger"}
	for _, m := range list.Messages {
		p.IDs = append(p.IDs, m.ID)
	}
	done, err := s.newStore.ReplayDeadMessages(s.Context(), p)
	s.must(err)
	if done.Replaying == 0 || done.Replaying != len(p.IDs) {
		s.Errorf("%d of %d messages are replayed", done.Replaying, len(p.IDs))
	}
}

// durable returns a consumer of all orders, from the first one on.
func (s *shop) durable(name string) jetstream.Consumer {
	s.Helper()
	c, err := s.stream.CreateConsumer(s.Context(), jetstream.ConsumerConfig{
		Durable: name, FilterSubject: "orders.placed", MaxDeliver: -1, MaxAckPending: -1,
		AckWait: 2 * time.Second,
	})
	s.must(err)
	return c
}

func book(ctx context.Context, tx pgx.Tx, consumer string, order uuid.UUID, currency string) error {
	_, err := tx.Exec(ctx, `INSERT INTO booking VALUES ($1, $2, $3)`, consumer, order.String(),
		currency)
	return err
}

// oldLedger has a mistake, which the next release mends: it fails on some orders.
type oldLedger struct{}

func (oldLedger) HandleOrderPlacedV1(
	ctx context.Context, tx old.LedgerTx, e old.OrderPlacedV1,
) error {
	if e.OrderID[15]%8 == 0 {
		return errors.New("a mistake")
	}
	return book(ctx, tx, "ledger", e.OrderID, "EUR")
}

type newLedger struct{}

func (newLedger) LiftOrderPlacedV1(
	_ context.Context, e next.OrderPlacedV1,
) (next.OrderPlacedV2, error) {
	return next.OrderPlacedV2{OrderID: e.OrderID, Total: e.Total, Currency: "EUR"}, nil
}

func (newLedger) HandleOrderPlacedV2(
	ctx context.Context, tx next.LedgerTx, e next.OrderPlacedV2,
) error {
	return book(ctx, tx, "ledger", e.OrderID, e.Currency)
}

type newReports struct{ newLedger }

func (newReports) HandleOrderPlacedV2(
	ctx context.Context, tx next.ReportsTx, e next.OrderPlacedV2,
) error {
	return book(ctx, tx, "reports", e.OrderID, e.Currency)
}

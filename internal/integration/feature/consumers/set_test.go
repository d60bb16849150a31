//go:build servers

package consumers_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

type numbers = []inbox.Delivered[int]

// unsplitSets configures sets that stay whole if the machine stalls, as unsplitBatches does for
// batches.
func unsplitSets(size int) inbox.Config {
	return inbox.Config{
		Set: size, CancelSlowAfter: eventually.Patience, OnFailure: inbox.PolicyPark,
	}
}

// setConsumer returns a consumer that books each set and then calls after. It records the sets.
func (s *suite[Tx]) setConsumer(
	after func(ctx context.Context, tx Tx, set []int) error,
) (*inbox.Inbox[Tx], *[][]int) {
	var sets [][]int
	route := func(ctx context.Context, tx Tx, m *outbox.Message) error {
		n, _ := strconv.Atoi(string(m.Payload))
		return inbox.JoinSet(ctx, m, n, func(ctx context.Context, all numbers) error {
			var set []int
			for _, d := range all {
				if set = append(set, d.Event); s.book(ctx, tx, d.Message) != nil {
					return errors.New("booking failed")
				}
			}
			sets = append(sets, set)
			return after(ctx, tx, set)
		})
	}
	config := unsplitSets(100)
	config.MaxAttempts = 2
	return consumer(s.store, config, route), &sets
}

func (s *suite[Tx]) accept(context.Context, Tx, []int) error { return nil }

// keyed returns a message for each letter, which is its key.
func keyed(keys string) (all []*outbox.Message) {
	for n, key := range keys {
		all = append(all, message(n))
		all[n].Key = string(key)
	}
	return all
}

func deliverSet(ctx context.Context, h inbox.Handler, all ...*outbox.Message) (o []inbox.Outcome) {
	for _, r := range outboxtest.DeliverSet(ctx, h, all...) {
		o = append(o, r.Outcome)
	}
	return o
}

func (s *suite[Tx]) testSetHasFreshEvents() {
	i, sets := s.setConsumer(s.accept)
	all := keyed("aabaaa")
	all[3].Type = "thing.ignored"
	expect(s.T, i, all[1], inbox.OutcomeApplied)
	equal(s.T, "outcomes", deliverSet(s.Context(), i, append(all, all[0])...),
		"[applied duplicate applied ignored applied applied duplicate]")
	equal(s.T, "sets", *sets, "[[1] [0 2 4 5]]")
}

func (s *suite[Tx]) testSetIsBisected() {
	i, sets := s.setConsumer(func(_ context.Context, _ Tx, set []int) error {
		if slices.Contains(set, 5) {
			return errRefused
		}
		return nil
	})
	// Middleware must not be able to hide a failure from the other events of a set.
	i.Use(func(ctx context.Context, m *outbox.Message, next func(context.Context) error) error {
		if err := next(ctx); string(m.Payload) == "5" {
			return err
		}
		return nil
	})
	all := keyed("abcdeaab")
	equal(s.T, "outcomes", deliverSet(s.Context(), i, all...),
		"[applied applied applied applied applied failed failed applied]")
	equal(s.T, "sets", *sets, "[[0 1 2 3 4 5 6 7] [0 1 2 3] [4 5 6 7] [4 5] [4] [5 6 7] [5] [7]]")
	equal(s.T, "effects", s.effects(), "[0 1 2 3 4 7]")
	equal(s.T, "attempts",
		column(s.T, s.db, "SELECT attempts FROM inbox_attempt WHERE consumer = 'books'"), "[1]")
	*sets = nil
	equal(s.T, "outcomes", deliverSet(s.Context(), i, all[5:7]...), "[parked applied]")
	equal(s.T, "sets after the failure", *sets, "[[5] [6]]")
}

func (s *suite[Tx]) testSetSkipsHeldKeys() {
	failing := consumer(s.store, inbox.Config{}, s.refuse)
	all := keyed("abbac")
	_, cause := failing.Handle(s.Context(), all[0])
	_, err := inbox.NewRetrier(failing, inbox.RetryConfig{}).
		Store(s.Context(), all[0], cause, time.Hour)
	must(s.T, err)
	i, sets := s.setConsumer(s.accept)
	results := outboxtest.DeliverSet(s.Context(), i, all[1:]...)
	equal(s.T, "held", errors.Is(results[2].Err, inbox.ErrHeld), true)
	equal(s.T, "sets", *sets, "[[1 2] [4]]")
	equal(s.T, "records", column(s.T, s.db, "SELECT count(*) FROM inbox"), "[3]")
}

type tenantKey struct{}

func (s *suite[Tx]) testSetMiddleware() {
	var seen []any
	i := consumer(s.store, unsplitSets(10),
		func(ctx context.Context, _ Tx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, 0, func(ctx context.Context, all numbers) error {
				_, limited := ctx.Deadline()
				seen = append(seen, limited, ctx.Value(tenantKey{}))
				for _, d := range all {
					seen = append(seen, d.Context.Value(tenantKey{}))
				}
				return nil
			})
		})
	i.Use(inbox.Timeout(time.Hour),
		func(ctx context.Context, m *outbox.Message, next func(context.Context) error) error {
			if m.Key == "x" {
				return nil
			}
			return next(context.WithValue(ctx, tenantKey{}, m.Key))
		})
	equal(s.T, "outcomes", deliverSet(s.Context(), i, keyed("axb")...), "[applied applied applied]")
	deliverSet(s.Context(), i, keyed("c")...)
	equal(s.T, "contexts", seen, "[true <nil> a b true <nil> c]")
}

func (s *suite[Tx]) testSetTimesOut() {
	i, sets := s.setConsumer(func(_ context.Context, _ Tx, set []int) error {
		if len(set) > 1 {
			return context.DeadlineExceeded
		}
		return nil
	})
	deliverSet(s.Context(), i, keyed("aaab")...)
	equal(s.T, "sets", *sets, "[[0 1 2 3] [0] [1] [2] [3]]")
}

// tally emits an event for each order.
type tally struct{ sizes []int }

func (c *tally) HandleOrderPlacedV1Set(
	ctx context.Context, tx events.TallySetTx, all []inbox.Delivered[events.OrderPlacedV1],
) error {
	var timeout string
	if err := tx.QueryRow(ctx, "SHOW lock_timeout").Scan(&timeout); timeout != "7min" {
		return fmt.Errorf("lock_timeout is %q: %w", timeout, err)
	}
	c.sizes = append(c.sizes, len(all))
	for _, d := range all {
		_, err := tx.For(d.Message).
			EnqueueStrayHappenedV1(d.Context, events.StrayHappenedV1{Entity: d.Event.Note})
		if err != nil {
			return err
		}
	}
	return nil
}

func TestGeneratedSetHandlerEmitsWithCauses(t *testing.T) {
	t.Parallel()
	var count trips
	pool, db := openPostgreSQL(t, func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["lock_timeout"], c.ConnConfig.Tracer = "7min", &count
	})
	var all []*outbox.Message
	for _, id := range newIDs(53) {
		all = append(all, outboxtest.Message(t, events.OrderPlacedV1{
			OrderID: id, CustomerID: id, Total: events.Money{Currency: "EUR"}, PlacedAt: time.Now(),
		}))
	}
	var c tally
	i := events.NewTally(events.NewStore(pool), &c)
	config := i.Config()
	config.CancelSlowAfter = eventually.Patience
	i.Configure(config)
	equal(t, "outcomes", deliverSet(t.Context(), i, all[:3]...), "[applied applied applied]")
	equal(t, "causes", column(t, db, `SELECT count(DISTINCT causation_id) FROM outbox
		WHERE causation_id IN (SELECT event_id FROM inbox)`), "[3]")
	execute(t, db, "UPDATE outbox SET attempts = 1, available_at = now() + interval '1 hour'")
	equal(t, "outcomes", deliverSet(t.Context(), i, all[:2]...), "[duplicate duplicate]")
	equal(t, "delayed",
		column(t, db, "SELECT count(*) FROM outbox WHERE available_at > now()"), "[1]")
	count.Store(0)
	deliverSet(t.Context(), i, all[3:]...)
	equal(t, "sets", c.sizes, "[3 50]")
	equal(t, "events", column(t, db, "SELECT count(*) FROM outbox"), "[53]")
	if n := count.Load(); n > 20 {
		t.Errorf("50 emitted events took %d round trips", n)
	}
}

func TestSetTakesThreeRoundTripsAndNoAdvisoryLocks(t *testing.T) {
	t.Parallel()
	var count trips
	pool, _ := openPostgreSQL(t,
		func(c *pgxpool.Config) { c.ConnConfig.Tracer, c.MaxConns = &count, 1 })
	i := consumer(events.NewStore(pool), unsplitSets(100),
		func(ctx context.Context, tx pgx.Tx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, 0, func(ctx context.Context, all numbers) error {
				var locks int
				err := tx.QueryRow(ctx, "SELECT count(*) FROM pg_locks "+
					"WHERE pid = pg_backend_pid() AND locktype = 'advisory'").Scan(&locks)
				if locks != 0 || len(all) != 8 {
					t.Errorf("got %d locks for %d events, want none for 8", locks, len(all))
				}
				return err
			})
		})
	least := int64(1000)
	for range 3 { // the schema is checked now and then
		count.Store(0)
		deliverSet(t.Context(), i, keyed("aabbccdd")...)
		least = min(least, count.Load())
	}
	equal(t, "round trips", least, 3)
}

func TestSetDoesNotOvertakeAnEventInFlight(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(*pgxpool.Config) {})
	s := &suite[pgx.Tx]{T: t, store: events.NewStore(pool), db: db}
	s.exec = func(context.Context, pgx.Tx, string) error { return nil }
	i, sets := s.setConsumer(s.accept)
	all := keyed("aabb")
	expect(t, consumer(s.store, inbox.Config{},
		func(context.Context, pgx.Tx, *outbox.Message) error {
			equal(t, "outcomes", deliverSet(t.Context(), i, all...),
				"[failed failed applied applied]")
			return nil
		}), all[0], inbox.OutcomeApplied)
	equal(t, "sets", *sets, "[[2 3]]")
}

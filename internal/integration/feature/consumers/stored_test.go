//go:build servers

package consumers_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// ofKey returns events of one key, whose payloads are the numbers.
func ofKey(key string, numbers ...int) (all []*outbox.Message) {
	for _, n := range numbers {
		m := message(n)
		m.Key = key
		all = append(all, m)
	}
	return all
}

// inBothVersions puts a version that the tests' consumers do not know before each event.
func inBothVersions(events ...*outbox.Message) (all []*outbox.Message) {
	for _, m := range events {
		unknown := *m
		unknown.Version = 2
		all = append(all, &unknown, m)
	}
	return all
}

// offer delivers the first message to a failing handler, stores it and its successors as a
// subscriber does, and returns how many may be acknowledged.
func (s *suite[Tx]) offer(all ...*outbox.Message) int {
	i := consumer(s.store, inbox.Config{}, s.refuse)
	_, cause := i.Handle(s.Context(), all[0])
	n, err := inbox.NewRetrier(i, inbox.RetryConfig{}).
		Store(s.Context(), all[0], cause, time.Hour, all[1:]...)
	must(s.T, err)
	return n
}

func (s *suite[Tx]) command(line string) string {
	return servicetest.Command(s, servicetest.OnStore(s.store.(service.Store)),
		"inbox "+line+" --write --reason test")
}

// runUntil has an inbox retry and replay without delays, until the effects and the number of stored
// messages are as given.
func (s *suite[Tx]) runUntil(i *inbox.Inbox[Tx], effects string, stored int) {
	s.Helper()
	eventually.Equal(s, "effects and stored messages", func() string {
		execute(s.T, s.db, "UPDATE inbox_hold SET due_at = due_at - "+s.month)
		must(s.T, i.Upkeep(s.Context()))
		return fmt.Sprint(s.effects(), len(s.dead(inboxstore.Filter{State: inboxstore.StateAny})))
	}, fmt.Sprint(effects, " ", stored))
}

func (s *suite[Tx]) refusing(n string) inbox.Route[Tx] {
	return func(ctx context.Context, tx Tx, m *outbox.Message) error {
		if string(m.Payload) == n {
			return errRefused
		}
		return s.book(ctx, tx, m)
	}
}

func (s *suite[Tx]) testVersionsAreOneUnit() {
	s.offer(inBothVersions(ofKey("k", 1, 2)...)...)
	s.runUntil(consumer(s.store, parking, s.refusing("1")), "[2]", 2)
	equal(s.T, "parked versions", len(s.dead(inboxstore.Filter{})), 2)
	healthy := consumer(s.store, parking, s.book)
	s.command("replay --type thing.happened@2") // only the unknown version
	s.runUntil(healthy, "[1 2]", 0)

	s.offer(inBothVersions(ofKey("k", 3, 4, 5)...)...)
	s.command("park --key k")
	s.command("replay --all")
	s.runUntil(consumer(s.store, parking, s.refusing("4")), "[1 2 3]", 4)
	s.command("replay --all")
	s.runUntil(healthy, "[1 2 3 4 5]", 0)
	equal(s.T, "order", column(s.T, s.db, "SELECT n FROM effect ORDER BY seq"), "[2 1 3 4 5]")
}

func (s *suite[Tx]) testBlockedVersionIsParked() {
	all := inBothVersions(ofKey("k", 1, 2)...)
	s.offer(all...)
	i := consumer(s.store, blocking, s.refusing("1"))
	s.runUntil(i, "[]", 4)
	equal(s.T, "blocked", len(s.dead(inboxstore.Filter{})), 1)
	s.command("park " + all[0].ID.String())
	s.runUntil(i, "[2]", 2)

	// The known version is still with the broker when the event is parked.
	all = inBothVersions(ofKey("k", 3, 4)...)
	s.offer(all[0])
	s.command("park " + all[0].ID.String())
	s.offer(all[1:]...)
	s.runUntil(consumer(s.store, blocking, s.refusing("3")), "[2 4]", 4)
}

func (s *suite[Tx]) testRetryNowFindsAnyVersion() {
	s.offer(inBothVersions(ofKey("k", 1)...)...)
	execute(s.T, s.db, "UPDATE inbox_dead SET last_error = 'no stock' WHERE version = 1")
	s.command("retry-now --error stock")
	r, err := parts.Of(s.store).Inbox.ListHolds(s.Context(),
		consumerstore.ListHoldsParams{Consumer: "books", Limit: 1})
	must(s.T, err)
	equal(s.T, "due", r.Holds[0].Due, true)
}

func (s *suite[Tx]) testStoredVersionIsIgnored() {
	all := ofKey("k", 1, 2, 3)
	all[1].Version = 2
	s.offer(all...)
	ignoring := consumer(s.store, inbox.Config{Unknown: inbox.PolicyIgnore}, s.book)
	s.runUntil(ignoring, "[1 3]", 0)

	expect(s.T, consumer(s.store, inbox.Config{Unknown: inbox.PolicyPark}, s.book), all[1],
		inbox.OutcomeParked)
	s.replay(all[1])
	s.runUntil(ignoring, "[1 3]", 1)
	equal(s.T, "holds back later replays", s.dead(inboxstore.Filter{})[0].Replays > 0, false)
	known := *all[1]
	known.Version = 1
	expect(s.T, ignoring, &known, inbox.OutcomeApplied) // ignoring a version claims nothing
}

func (s *suite[Tx]) testCorrections() {
	first := ofKey("k", 1)[0]
	corrected := func(n int) *outbox.Message {
		m := ofKey("k", n)[0]
		m.ID, m.CreatedAt = first.ID, time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC)
		return m
	}
	stored := func() (all []string) {
		r, err := parts.Of(s.store).Inbox.ListDeadMessages(s.Context(),
			inboxstore.ListDeadMessagesParams{
				Filter: inboxstore.Filter{State: inboxstore.StateAny}, Limit: 10, Payloads: true,
			})
		must(s.T, err)
		for _, d := range r.Messages {
			all = append(all, fmt.Sprintf("%s:%v", d.Payload, d.Waiting()))
		}
		return all
	}
	failing := consumer(s.store, parking, s.refuse)
	for _, n := range []int{1, 2, 1} { // the last is a late redelivery
		expect(s.T, failing, corrected(n), inbox.OutcomeParked)
	}
	equal(s.T, "parked", stored(), "[2:false]")
	equal(s.T, "acknowledged", s.offer(corrected(3), ofKey("k", 9)[0], corrected(4)), 2)
	equal(s.T, "acknowledged behind a waiting payload", s.offer(corrected(4)), 0)
	equal(s.T, "waiting", stored(), "[3:true 9:true]")
	s.runUntil(consumer(s.store, inbox.Config{}, s.book), "[3 9]", 0)
}

// testCorrectionBlocksInPlace has no hold, as with webhooks and the local transport.
func (s *suite[Tx]) testCorrectionBlocksInPlace() {
	first, corrected := ofKey("k", 1)[0], ofKey("k", 2)[0]
	corrected.ID, corrected.CreatedAt = first.ID, first.CreatedAt
	failing := consumer(s.store, blocking,
		func(context.Context, Tx, *outbox.Message) error { return outbox.Permanent(errRefused) })
	expect(s.T, failing, first, inbox.ErrBlocked)
	expect(s.T, failing, corrected, inbox.ErrBlocked)
	s.command("replay --all")
	s.runUntil(consumer(s.store, blocking, s.book), "[2]", 0)
}

// measuringSets returns a set consumer that records the size of its largest set.
func (s *suite[Tx]) measuringSets(store inbox.Store[Tx], largest *int) *inbox.Inbox[Tx] {
	return consumer(store, unsplitSets(10),
		func(ctx context.Context, tx Tx, m *outbox.Message) error {
			return inbox.JoinSet(ctx, m, 0,
				func(ctx context.Context, all []inbox.Delivered[int]) (err error) {
					*largest = max(*largest, len(all))
					for n := 0; err == nil && n < len(all); n++ {
						err = s.book(ctx, tx, all[n].Message)
					}
					return err
				})
		})
}

func (s *suite[Tx]) testStoredSets() {
	var numbers []int
	for n := range 60 {
		numbers = append(numbers, n)
	}
	var waiting, replayed int
	s.offer(ofKey("k", numbers[:30]...)...)
	s.runUntil(s.measuringSets(s.store, &waiting), fmt.Sprint(numbers[:30]), 0)
	s.offer(ofKey("k", numbers[30:]...)...)
	s.command("park --all")
	s.command("replay --all")
	s.runUntil(s.measuringSets(s.store, &replayed), fmt.Sprint(numbers), 0)
	equal(s.T, "largest sets", []int{waiting, replayed}, "[10 10]")
	equal(s.T, "order", column(s.T, s.db, "SELECT n FROM effect ORDER BY seq"), numbers)
}

// interrupted is a store that calls before ahead of each handler's transaction.
type interrupted[Tx any] struct {
	inbox.Store[Tx]
	before func()
}

func (s interrupted[Tx]) InTx(
	ctx context.Context, p inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	if p.Options.Owner != "" {
		s.before()
	}
	return s.Store.InTx(ctx, p)
}

// testClaimChecksRow parks a key after its messages have been read, and one has been applied.
func (s *suite[Tx]) testClaimChecksRow() {
	var largest int
	for _, config := range []inbox.Config{{}, unsplitSets(10)} {
		for _, isReplay := range []bool{false, true} {
			s.offer(ofKey("k", 1, 2, 3, 4)...)
			if isReplay {
				s.command("park --all")
				s.command("replay --all")
			}
			before := len(s.effects())
			park := sync.OnceFunc(func() { s.command("park --key k") })
			store := interrupted[Tx]{s.store, func() {
				if isReplay || len(s.effects()) > before { // a hold's first message goes alone
					park()
				}
			}}
			i := s.measuringSets(store, &largest).Configure(config)
			eventually.True(s, "the key is parked", func() bool {
				execute(s.T, s.db, "UPDATE inbox_hold SET due_at = due_at - "+s.month)
				must(s.T, i.Upkeep(s.Context()))
				return !slices.ContainsFunc(s.dead(inboxstore.Filter{State: inboxstore.StateAny}),
					func(d inboxstore.DeadMessage) bool { return d.Replaying })
			})
			equal(s.T, "applied", len(s.effects())-before, map[bool]int{false: 1}[isReplay])
			s.command("discard --all")
		}
	}
}

// testCommandReservesKeys has a consumer look for work while keys are reserved.
func (s *suite[Tx]) testCommandReservesKeys() {
	s.offer(ofKey("a", 1, 2)...)
	s.offer(ofKey("b", 3, 4)...)
	held := s.dead(inboxstore.Filter{State: inboxstore.StateWaiting})
	s.offer(ofKey("other", 5)...)
	i := consumer(s.store, inbox.Config{}, s.book)
	must(s.T, i.Commands().ReserveKeys(s.Context(), held, true))
	s.runUntil(i, "[5]", 4)
	must(s.T, i.Commands().ReserveKeys(s.Context(), held[:1], false))
	s.runUntil(i, "[1 2 5]", 2)
	execute(s.T, s.db, "UPDATE inbox_attempt SET failed_at = failed_at - "+s.month) // it has died
	s.runUntil(i, "[1 2 3 4 5]", 0)
}

func (s *suite[Tx]) testDiscardSkipsReplays() {
	all := ofKey("k", 1, 2)
	s.offer(all...)
	s.command("park --all")
	s.replay(all[1])
	r, err := parts.Of(s.store).Inbox.DiscardDeadMessages(s.Context(),
		inboxstore.DiscardDeadMessagesParams{
			Consumer: "books", IDs: []outbox.ID{all[0].ID, all[1].ID}, SkipReplays: true,
		})
	must(s.T, err)
	equal(s.T, "discarded", r.Discarded, 1)
	s.runUntil(consumer(s.store, parking, s.book), "[2]", 0)
}

func TestSlowReplayDelaysNoOtherKeyAndHasTheHandleTimeout(t *testing.T) {
	t.Parallel()
	pool, _ := openPostgreSQL(t, func(c *pgxpool.Config) { c.MaxConns = 12 })
	store := events.NewStore(pool)
	for _, m := range slices.Concat(ofKey("slow", 1), ofKey("quick", 2)) {
		expect(t, consumer(store, parking, func(context.Context, pgx.Tx, *outbox.Message) error {
			return errRefused
		}), m, inbox.OutcomeParked)
	}
	servicetest.Command(t, servicetest.OnStore(store), "inbox replay --all --write --reason test")
	var limit atomic.Int64
	quick := make(chan struct{})
	s, err := subscribe.New(nil, consumer(store, parking,
		func(ctx context.Context, _ pgx.Tx, m *outbox.Message) error {
			if m.Key == "quick" {
				close(quick)
				return nil
			}
			select {
			case <-quick:
			case <-t.Context().Done():
			}
			deadline, _ := ctx.Deadline()
			limit.Store(int64(time.Until(deadline)))
			return nil
		}), subscribe.Config{HandleTimeout: 24 * time.Hour, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	servicetest.Go(t, func(ctx context.Context) error {
		s.Maintain(ctx)
		return nil
	})
	eventually.True(t, "the slow replay has ended within the configured timeout",
		func() bool { return time.Duration(limit.Load()) > time.Hour })
}

func TestDiscardCancelsARetryThatHangs(t *testing.T) {
	t.Parallel()
	pool, db := openPostgreSQL(t, func(c *pgxpool.Config) { c.MaxConns = 12 })
	s := &suite[pgx.Tx]{T: t, store: events.NewStore(pool), db: db}
	all := ofKey("k", 1, 2)
	s.offer(all...)
	s.command("retry-now --all")
	started := make(chan string, 10)
	subscriber, err := subscribe.New(nil, consumer(s.store, inbox.Config{},
		func(ctx context.Context, _ pgx.Tx, m *outbox.Message) error {
			if started <- string(m.Payload); m.ID == all[0].ID {
				<-ctx.Done()
			}
			return ctx.Err()
		}), subscribe.Config{HandleTimeout: 24 * time.Hour, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	servicetest.Go(t, func(ctx context.Context) error {
		subscriber.Maintain(ctx)
		return nil
	})
	equal(t, "first handler", eventually.Receive(t, "the first handler", started), "1")
	s.command("discard " + all[0].ID.String())
	equal(t, "next handler", eventually.Receive(t, "the next handler", started), "2")
}

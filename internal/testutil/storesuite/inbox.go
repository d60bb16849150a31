package storesuite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// InboxHarness holds the inbox store under test and a 16-shard outbox in the same database. Both
// must be empty.
type InboxHarness[Tx any] struct {
	Store   inbox.Store[Tx]
	Outbox  storage.Store
	Enqueue func(ctx context.Context, tx Tx, e outboxtest.Event,
		opts ...outbox.EnqueueOption) (outbox.ID, error)
	// Break makes the commit of tx fail, for instance by closing its connection.
	Break func(tx Tx)
}

// TestInbox tests an implementation of inbox.Store, alone and with an Inbox. It calls open for each
// subtest, which may register clean-ups with t.
func TestInbox[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"an event is fresh once": (*consuming[Tx]).testFreshOnce,
		"a rollback leaves no " +
			"claim": (*consuming[Tx]).testClaimRolledBack,
		"a commit that fails leaves no claim": (*consuming[Tx]).testCommitFails,
		"a panic leaves no " +
			"claim": (*consuming[Tx]).testPanicRollsBack,
		"two consumers handle the same " +
			"event": (*consuming[Tx]).testTwoConsumers,
		"a redispatch makes due what the event caused": (*consuming[Tx]).testRedispatch,
		"effects happen once under failures":           (*consuming[Tx]).testEffectsOnce,
		"a relay needs no broker for its own process":  (*consuming[Tx]).testWithoutBroker,
		"each consumer has its own positions":          (*consuming[Tx]).testPositions,
	})
}

// TestInboxOverlap tests an inbox store with concurrent handlers. It does not apply to
// single-writer databases.
func TestInboxOverlap[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"a delivery does not wait for one that is being handled": (*consuming[Tx]).testInFlight,
		"a claim that is not fresh leaves the transaction " +
			"usable": (*consuming[Tx]).testTransactionStaysUsable,
	})
}

func runInboxTests[Tx any](
	t *testing.T, open func(t *testing.T) InboxHarness[Tx], tests map[string]func(*consuming[Tx]),
) {
	for name, test := range tests {
		tier.Run(t, name, func(t *testing.T) {
			t.Parallel()
			h := open(t)
			w := &world{checker: checker{t}, outbox: h.Outbox}
			test(&consuming[Tx]{world: w, InboxHarness: h})
		})
	}
}

// consuming has one test's inbox, with helpers that fail the test.
type consuming[Tx any] struct {
	*world // of the outbox
	InboxHarness[Tx]
}

const consumer = "witness"

var errRollback = errors.New("outboxtest: roll back")

// inTx runs f in a transaction that commits if f returns nil.
func (c *consuming[Tx]) inTx(f func(ctx context.Context, tx Tx) error) error {
	ctx, cancel := context.WithTimeout(c.Context(), eventually.Patience)
	defer cancel()
	_, err := c.InboxHarness.Store.InTx(ctx, inboxstore.InTxParams[Tx]{
		Run: func(tx Tx) error { return f(ctx, tx) },
	})
	return err
}

// claim claims an event in a transaction of its own, which ends with result, and expects an answer.
func (c *consuming[Tx]) claim(
	consumer string, event outbox.ID, want consumerstore.Claim, result error,
) {
	c.Helper()
	err := c.inTx(func(ctx context.Context, tx Tx) error {
		c.claimIn(ctx, tx, consumer, event, want)
		return result
	})
	if !errors.Is(err, result) {
		c.Errorf("InTx returned %v, want %v", err, result)
	}
}

func (c *consuming[Tx]) claimIn(
	ctx context.Context, tx Tx, consumer string, event outbox.ID, want consumerstore.Claim,
) {
	c.Helper()
	got, err := parts.Of(c.InboxHarness.Store).Inbox.Claim(ctx, tx,
		consumerstore.ClaimParams{Consumer: consumer, Event: event})
	if err != nil || got.Claim != want {
		c.Errorf("claim: got %q, %v, want %q", got.Claim, err, want)
	}
}

// awaitRelease waits until no transaction has the event's claim. A store may end a transaction by
// closing its connection, and the server then releases the locks a moment later.
func (c *consuming[Tx]) awaitRelease(event outbox.ID) {
	c.Helper()
	eventually.True(c, "the claim is released", func() bool {
		var r consumerstore.ClaimResult
		err := c.inTx(func(ctx context.Context, tx Tx) (err error) {
			r, err = parts.Of(c.InboxHarness.Store).Inbox.Claim(ctx, tx,
				consumerstore.ClaimParams{Consumer: consumer, Event: event})
			return cmp.Or(err, errRollback)
		})
		if !errors.Is(err, errRollback) {
			c.Fatalf("claim: %v", err)
		}
		return r.Claim != consumerstore.ClaimInFlight
	})
}

func (c *consuming[Tx]) testFreshOnce() {
	a, b := uuid.New(), uuid.New()
	c.claim(consumer, a, consumerstore.ClaimFresh, nil)
	c.claim(consumer, a, consumerstore.ClaimDuplicate, nil)
	c.claim(consumer, b, consumerstore.ClaimFresh, nil)
	c.claim(consumer, a, consumerstore.ClaimDuplicate, errRollback)
	c.claim(consumer, a, consumerstore.ClaimDuplicate, nil)
}

func (c *consuming[Tx]) testInFlight() {
	for _, result := range []error{nil, errRollback} {
		event := uuid.New()
		err := c.inTx(func(ctx context.Context, tx Tx) error {
			c.claimIn(ctx, tx, consumer, event, consumerstore.ClaimFresh)
			var others sync.WaitGroup
			// None of these waits for this transaction. One that did would fail at its deadline.
			for range 10 {
				others.Go(func() { c.claim(consumer, event, consumerstore.ClaimInFlight, nil) })
			}
			others.Go(func() { c.claim("another", event, consumerstore.ClaimFresh, nil) })
			others.Go(func() { c.claim(consumer, uuid.New(), consumerstore.ClaimFresh, nil) })
			others.Wait()
			return result
		})
		if !errors.Is(err, result) {
			c.Fatalf("InTx returned %v, want %v", err, result)
		}
		want := consumerstore.ClaimDuplicate
		if result != nil {
			want = consumerstore.ClaimFresh
		}
		c.claim(consumer, event, want, nil)
	}
}

func (c *consuming[Tx]) testClaimRolledBack() {
	event := uuid.New()
	c.claim(consumer, event, consumerstore.ClaimFresh, errRollback)
	c.claim(consumer, event, consumerstore.ClaimFresh, nil)
	c.claim(consumer, event, consumerstore.ClaimDuplicate, nil)
}

func (c *consuming[Tx]) testCommitFails() {
	event := uuid.New()
	err := c.inTx(func(ctx context.Context, tx Tx) error {
		c.claimIn(ctx, tx, consumer, event, consumerstore.ClaimFresh)
		if _, err := c.Enqueue(ctx, tx, outboxtest.Event{Entity: "a"}); err != nil {
			c.Errorf("enqueue: %v", err)
		}
		c.Break(tx)
		return nil
	})
	if err == nil {
		c.Fatal("InTx returned nil though the commit failed")
	}
	c.equal("events", len(c.all()), 0)
	c.awaitRelease(event)
	c.claim(consumer, event, consumerstore.ClaimFresh, nil)
}

func (c *consuming[Tx]) testPanicRollsBack() {
	event := uuid.New()
	func() {
		defer func() {
			if recover() == nil {
				c.Error("InTx swallowed the panic")
			}
		}()
		_ = c.inTx(func(ctx context.Context, tx Tx) error {
			c.claimIn(ctx, tx, consumer, event, consumerstore.ClaimFresh)
			panic("outboxtest: panic")
		})
	}()
	c.awaitRelease(event)
	c.claim(consumer, event, consumerstore.ClaimFresh, nil)
}

func (c *consuming[Tx]) testTwoConsumers() {
	event := uuid.New()
	for _, name := range []string{consumer, "another"} {
		c.claim(name, event, consumerstore.ClaimFresh, nil)
		c.claim(name, event, consumerstore.ClaimDuplicate, nil)
	}
}

func (c *consuming[Tx]) testTransactionStaysUsable() {
	handled, held := uuid.New(), uuid.New()
	c.claim(consumer, handled, consumerstore.ClaimFresh, nil)
	c.must(c.inTx(func(ctx context.Context, tx Tx) error {
		c.claimIn(ctx, tx, consumer, held, consumerstore.ClaimFresh)
		return c.inTx(func(ctx context.Context, tx Tx) error {
			c.claimIn(ctx, tx, consumer, handled, consumerstore.ClaimDuplicate)
			c.claimIn(ctx, tx, consumer, held, consumerstore.ClaimInFlight)
			_, err := c.Enqueue(ctx, tx, outboxtest.Event{Entity: "a"})
			return err
		})
	}))
	c.equal("events", len(c.all()), 1)
}

func (c *consuming[Tx]) testRedispatch() {
	cause, other := uuid.New(), uuid.New()
	c.must(c.inTx(func(ctx context.Context, tx Tx) error {
		for n, causation := range []outbox.ID{cause, cause, cause, other, uuid.Nil} {
			if _, err := c.Enqueue(ctx, tx,
				outboxtest.Event{Entity: fmt.Sprint("entity ", n), N: int64(n)},
				outbox.WithCausation(causation)); err != nil {
				return err
			}
		}
		return nil
	}))
	relay, owned := c.join(time.Minute)
	var retries []eventstore.Retry
	for _, m := range c.all() {
		switch storedNumber(m.Message) {
		case 0: // never tried
		case 1: // tried, and due
			retries = append(retries,
				eventstore.Retry{Position: m.Position, Attempts: 1, Error: "now"})
		default:
			retries = append(retries,
				eventstore.Retry{
					Position: m.Position, Attempts: 2, Delay: time.Hour, Error: "later",
				})
		}
	}
	c.settle(eventstore.SettleParams{Relay: relay, Owned: owned, Retries: retries})
	redispatch := func(want int, result error) {
		c.Helper()
		err := c.inTx(func(ctx context.Context, tx Tx) error {
			r, err := parts.Of(c.InboxHarness.Store).Inbox.Redispatch(ctx, tx,
				consumerstore.RedispatchParams{Causation: cause})
			if err != nil || r.Due != want {
				c.Errorf("redispatch: got %d, %v, want %d", r.Due, err, want)
			}
			return result
		})
		if !errors.Is(err, result) {
			c.Fatalf("InTx returned %v, want %v", err, result)
		}
	}
	waiting := func(want string) {
		c.Helper()
		got := map[int64]string{}
		for _, m := range c.all() {
			got[storedNumber(m.Message)] = fmt.Sprint(m.Attempts, m.NotDue)
		}
		c.equal("attempts and waiting, by event", got, want)
	}
	redispatch(1, errRollback)
	waiting("map[0:0 false 1:1 false 2:2 true 3:2 true 4:2 true]")
	redispatch(1, nil)
	waiting("map[0:0 false 1:1 false 2:2 false 3:2 true 4:2 true]")
	redispatch(0, nil)
}

// testEffectsOnce has 20 subscribers deliver 50 events each, to handlers that fail half of the
// time. The effect is an event.
func (c *consuming[Tx]) testEffectsOnce() {
	const subscribers, events = 20, 50
	messages := make([]*outbox.Message, events)
	for n := range messages {
		messages[n] = message(fmt.Sprint("entity ", n))
		messages[n].Payload = fmt.Appendf(nil, `{"entity":"entity %d","n":%d}`, n, n)
	}
	handle := func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error {
		if err := c.effect(ctx, tx, m, e); err != nil {
			return err
		}
		switch rand.IntN(4) {
		case 0:
			panic("outboxtest: panic")
		case 1:
			return errRollback
		default:
			return nil
		}
	}
	i := c.routing(inbox.RouteTo(handle))
	var applied atomic.Int64
	var running sync.WaitGroup
	for range subscribers {
		running.Go(func() {
			for _, n := range rand.Perm(events) {
				if c.deliver(i, messages[n]) == inbox.OutcomeApplied {
					applied.Add(1)
				}
			}
		})
	}
	running.Wait()
	c.equal("deliveries that were applied", applied.Load(), events)
	c.expectOneEffectEach(messages)
}

// expectOneEffectEach checks that the outbox has one event for each id among the messages, and no
// other event.
func (c *consuming[Tx]) expectOneEffectEach(messages []*outbox.Message) {
	c.Helper()
	got, want := map[outbox.ID]int{}, map[outbox.ID]int{}
	for _, m := range c.all() {
		got[m.CausationID]++
	}
	for _, m := range messages {
		want[m.ID] = 1
	}
	c.equal("effects by cause", got, want)
}

// deliver hands m to the inbox until it is handled.
func (c *consuming[Tx]) deliver(h inbox.Handler, m *outbox.Message) inbox.Outcome {
	for {
		outcome, err := h.Handle(c.Context(), m)
		var panicked *inbox.PanicError
		switch {
		case err == nil:
			return outcome
		case !errors.Is(err, errRollback) && !errors.Is(err, inbox.ErrInFlight) &&
			!errors.As(err, &panicked):
			c.Errorf("handle: %v", err)
			return outcome
		}
		pause(c.Context(), time.Duration(1+rand.IntN(5))*time.Millisecond)
	}
}

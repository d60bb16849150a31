package storesuite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestDeadInbox tests dead messages, batches and inbox retention.
func TestDeadInbox[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"a message is parked after its attempts":     (*consuming[Tx]).testParked,
		"what no attempt can mend is parked at once": (*consuming[Tx]).testParkedAtOnce,
		"an unknown version is treated as the consumer " +
			"says": (*consuming[Tx]).testUnknownPolicies,
		"what only a newer release knows is treated as the consumer " +
			"says": (*consuming[Tx]).testNewEvent,
		"a message that ends the process is parked in the end": (*consuming[Tx]).testKiller,
		"attempts at redelivered messages count once":          (*consuming[Tx]).testRedelivered,
		"a replay ends the process once":                       (*consuming[Tx]).testKillingReplay,
		"trouble that is not the message's costs no attempt":   (*consuming[Tx]).testFreeOfCharge,
		"a message that blocks stays with the broker":          (*consuming[Tx]).testBlocked,
		"a replayed message is applied once":                   (*consuming[Tx]).testReplay,
		"a replay waits for a process that knows the version": (*consuming[Tx]).
			testReplayWaits,
		"a replay that fails is dead again":              (*consuming[Tx]).testReplayFails,
		"a discarded message counts as handled":          (*consuming[Tx]).testDiscard,
		"dead messages are listed in pages":              (*consuming[Tx]).testDeadPages,
		"filters select dead messages":                   (*consuming[Tx]).testDeadFilters,
		"single dead messages are replayed or discarded": (*consuming[Tx]).testDeadNumbers,
		"an event that is published again for one consumer " +
			"is ignored by others": (*consuming[Tx]).testOnlyFor,
		"an event is applied again once, if an operator says so": (*consuming[Tx]).testAppliedAgain,
		"a replay applies no stranger's message":                 (*consuming[Tx]).testStranger,
		"what was applied again is dead " +
			"no more": (*consuming[Tx]).testAgainWhileDead,
		"a message that blocks ends the process " +
			"no more": (*consuming[Tx]).testBlockingKiller,
		"errors hold no personal data":                   (*consuming[Tx]).testCleanedErrors,
		"handled events are counted":                     (*consuming[Tx]).testCountHandled,
		"batches apply each event once under failures":   (*consuming[Tx]).testBatches,
		"events are forgotten when their retention ends": (*consuming[Tx]).testForget,
	})
}

// TestDeadInboxOverlap extends TestDeadInbox to concurrent handlers. It does not apply to
// single-writer databases.
func TestDeadInboxOverlap[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"replays of a key wait for each other":   (*consuming[Tx]).testReplayOrder,
		"a running replay is not started again":  (*consuming[Tx]).testSlowReplay,
		"a failure counts once, whoever watches": (*consuming[Tx]).testOverlappingAttempts,
	})
}

// handlerOf is a consumer's handler of outboxtest.Event.
type handlerOf[Tx any] func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error

// inbox returns the inbox of the tests' consumer, which handles the first version of the event.
func (c *consuming[Tx]) inbox(config inbox.Config, handle handlerOf[Tx]) *inbox.Inbox[Tx] {
	return c.routing(inbox.RouteTo(handle)).Configure(parking(config))
}

// parking makes a consumer park its failures, unless the test has chosen another policy.
func parking(config inbox.Config) inbox.Config {
	config.OnFailure = cmp.Or(config.OnFailure, inbox.PolicyPark)
	return config
}

// routing is like inbox for a route that decodes the event itself. The result is not configured.
func (c *consuming[Tx]) routing(route inbox.Route[Tx]) *inbox.Inbox[Tx] {
	routes := map[string]inbox.Route[Tx]{"thing.happened@1": route}
	return inbox.New(consumer, c.InboxHarness.Store, routes)
}

func failing[Tx any](err error) handlerOf[Tx] {
	return func(context.Context, Tx, *outbox.Message, outboxtest.Event) error { return err }
}

// effect enqueues an event that m causes.
func (c *consuming[Tx]) effect(
	ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event,
) error {
	_, err := c.Enqueue(ctx, tx, e, outbox.WithCausation(m.ID))
	return err
}

func thing(key string) *outbox.Message { return body(key, `{"entity":"a","n":1}`) }

// expectOutcome hands m to an inbox, and expects an outcome and the error that it wraps, if any.
func (c *consuming[Tx]) expectOutcome(
	i *inbox.Inbox[Tx], m *outbox.Message, want inbox.Outcome, wrapped error,
) {
	c.Helper()
	var got inbox.Outcome
	var err error
	// A server may release a cancelled delivery's locks after that delivery has returned.
	eventually.True(c, "no other delivery has the event", func() bool {
		got, err = i.Handle(c.Context(), m)
		return !errors.Is(err, inbox.ErrInFlight) || errors.Is(wrapped, inbox.ErrInFlight)
	})
	if got != want || !errors.Is(err, wrapped) || (err == nil) != (want != inbox.OutcomeFailed) {
		c.Errorf("got %v, %v, want %v, %v", got, err, want, wrapped)
	}
}

func (c *consuming[Tx]) dead(p inboxstore.ListDeadMessagesParams) []inboxstore.DeadMessage {
	c.Helper()
	if p.Limit == 0 {
		p.Limit, p.Payloads = 1000, true
	}
	r, err := parts.Of(c.InboxHarness.Store).Inbox.ListDeadMessages(c.Context(), p)
	c.must(err)
	return r.Messages
}

// onlyDead returns the one dead message that there has to be.
func (c *consuming[Tx]) onlyDead() inboxstore.DeadMessage {
	c.Helper()
	all := c.dead(inboxstore.ListDeadMessagesParams{})
	if len(all) != 1 {
		c.Fatalf("got dead messages %v, want one", all)
	}
	return all[0]
}

var errNoStock = errors.New("no stock")

func (c *consuming[Tx]) testParked() {
	m := thing("k")
	m.Headers = map[string]string{"tenant": "größe", eventstore.HeaderTraceparent: "00-x"}
	m.CausationID = uuid.New()
	i := c.inbox(inbox.Config{MaxAttempts: 3}, failing[Tx](errNoStock))
	began := time.Now().Add(-time.Minute) // clocks differ
	c.expectOutcome(i, m, inbox.OutcomeFailed, errNoStock)
	c.expectOutcome(i, thing("k"), inbox.OutcomeFailed, errNoStock)
	c.expectOutcome(i, m, inbox.OutcomeFailed, errNoStock)
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
	c.expectOutcome(i, m, inbox.OutcomeParked, nil)
	d := c.onlyDead()
	if d.Number == 0 || d.DiedAt.Before(began) {
		c.Errorf("got number %d, died at %v", d.Number, d.DiedAt)
	}
	if !d.CreatedAt.Equal(m.CreatedAt) {
		c.Errorf("got time %v, want %v", d.CreatedAt, m.CreatedAt)
	}
	d.CreatedAt = m.CreatedAt // in the same zone
	want := inboxstore.DeadMessage{
		Message: *m, Number: d.Number, Consumer: consumer, Attempts: 3, Error: errNoStock.Error(),
		DiedAt: d.DiedAt,
	}
	if !reflect.DeepEqual(d, want) {
		c.Errorf("got  %#v\nwant %#v", d, want)
	}
	// If the acknowledgement is lost, the message comes again, and may be applied.
	i = c.inbox(inbox.Config{MaxAttempts: 3}, c.effect)
	c.expectOutcome(i, m, inbox.OutcomeApplied, nil)
	c.expectOutcome(i, m, inbox.OutcomeDuplicate, nil)
}

func (c *consuming[Tx]) testParkedAtOnce() {
	undecodable := body("k", `{"entity":7,"n":1}`)
	permanent := thing("k")
	stranger := thing("k")
	stranger.Source = "somebody/else"
	i := c.inbox(inbox.Config{Sources: []string{"another", permanent.Source}},
		failing[Tx](outbox.Permanent(errNoStock)))
	for _, m := range []*outbox.Message{undecodable, permanent, stranger} {
		c.expectOutcome(i, m, inbox.OutcomeParked, nil)
	}
	var got []string
	for _, d := range c.dead(inboxstore.ListDeadMessagesParams{}) {
		got = append(got, fmt.Sprint(d.ID, d.Attempts))
	}
	c.equal("dead messages and attempts", got, fmt.Sprint([]string{
		fmt.Sprint(undecodable.ID, 0), fmt.Sprint(permanent.ID, 1), fmt.Sprint(stranger.ID, 0),
	}))
}

func (c *consuming[Tx]) testUnknownPolicies() {
	next := thing("k")
	next.Version = 2
	for _, one := range []struct {
		policy inbox.Policy
		want   inbox.Outcome
		err    error
		dead   int
	}{
		{inbox.PolicyDefault, inbox.OutcomeFailed, inbox.ErrUnknownVersion, 0},
		{inbox.PolicyWait, inbox.OutcomeFailed, inbox.ErrUnknownVersion, 0},
		{inbox.PolicyIgnore, inbox.OutcomeIgnored, nil, 0},
		{inbox.PolicyPark, inbox.OutcomeParked, nil, 1},
	} {
		i := c.inbox(inbox.Config{MaxAttempts: 1, Unknown: one.policy}, c.effect)
		for range 3 {
			c.expectOutcome(i, next, one.want, one.err)
		}
		c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), one.dead)
	}
}

// testFreeOfCharge has consumers that give up after their first attempt.
func (c *consuming[Tx]) testFreeOfCharge() {
	m := thing("k")
	ctx, cancel := context.WithCancel(c.Context())
	i := c.inbox(inbox.Config{MaxAttempts: 1},
		func(context.Context, Tx, *outbox.Message, outboxtest.Event) error {
			cancel() // as at the end of a deploy
			return errNoStock
		})
	c.expectHandled(ctx, i, m, inbox.OutcomeFailed, nil) // the process ends during the handler
	c.expectHandled(ctx, i, m, inbox.OutcomeFailed, nil) // the database cannot be reached
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
	c.expectOutcome(c.inbox(inbox.Config{MaxAttempts: 1}, c.effect), m, inbox.OutcomeApplied, nil)
}

func (c *consuming[Tx]) testBlocked() {
	m := thing("k")
	config := inbox.Config{MaxAttempts: 2, OnFailure: inbox.PolicyBlock}
	i := c.inbox(config, failing[Tx](errNoStock))
	c.expectOutcome(i, m, inbox.OutcomeFailed, errNoStock)
	for n := range int32(3) {
		c.expectOutcome(i, m, inbox.OutcomeFailed, inbox.ErrBlocked)
		c.must(i.Upkeep(c.Context()))
		d := c.onlyDead()
		c.equal("attempts", d.Attempts, n+2)
		c.equal("blocking", d.Blocking, true)
	}
	i = c.inbox(config, c.effect) // the next release
	c.expectOutcome(i, m, inbox.OutcomeApplied, nil)
	c.must(i.Upkeep(c.Context()))
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
}

// park has the consumer give up on messages at once.
func (c *consuming[Tx]) park(messages ...*outbox.Message) {
	c.Helper()
	i := c.inbox(inbox.Config{MaxAttempts: 1}, failing[Tx](errNoStock))
	for _, m := range messages {
		c.expectOutcome(i, m, inbox.OutcomeParked, nil)
	}
}

func (c *consuming[Tx]) replayMessages(consumer string, messages ...*outbox.Message) (n int) {
	c.Helper()
	r, err := parts.Of(c.InboxHarness.Store).Inbox.ReplayDeadMessages(c.Context(),
		inboxstore.ReplayDeadMessagesParams{Consumer: consumer, IDs: ids(messages)})
	c.must(err)
	return r.Replaying
}

func ids(messages []*outbox.Message) []outbox.ID {
	var all []outbox.ID
	for _, m := range messages {
		all = append(all, m.ID)
	}
	return all
}

// testReplay has several processes of the consumer work on a replay at the same time.
func (c *consuming[Tx]) testReplay() {
	var messages []*outbox.Message
	for n := range 25 {
		messages = append(messages, thing(fmt.Sprint("k", n)))
	}
	left := thing("k")
	c.park(append(messages, left)...)
	c.equal("replayed of another consumer", c.replayMessages("another", messages...), 0)
	c.must(c.inbox(inbox.Config{}, c.effect).Upkeep(c.Context()))
	c.equal("effects before the replay", len(c.all()), 0)
	c.equal("replayed", c.replayMessages(consumer, messages...), len(messages))
	var processes sync.WaitGroup
	for range 3 {
		processes.Go(func() {
			if err := c.inbox(inbox.Config{}, c.effect).Upkeep(c.Context()); err != nil {
				c.Errorf("upkeep: %v", err)
			}
		})
	}
	processes.Wait()
	c.must(c.inbox(inbox.Config{}, c.effect).Upkeep(c.Context())) // what was in flight
	c.equal("what is still dead", c.onlyDead().ID, left.ID)
	c.equal("effects", len(c.all()), len(messages))
	for _, m := range messages {
		c.expectOutcome(c.inbox(inbox.Config{}, c.effect), m, inbox.OutcomeDuplicate, nil)
	}
}

// testReplayOrder has another process of the consumer look for replays while the first one of a key
// is being handled.
func (c *consuming[Tx]) testReplayOrder() {
	first, second := thing("k"), thing("k")
	c.replayAll(first, second)
	var order []outbox.ID
	note := func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error {
		order = append(order, m.ID)
		return c.effect(ctx, tx, m, e)
	}
	c.must(c.inbox(inbox.Config{},
		func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error {
			if m.ID == first.ID {
				c.must(c.inbox(inbox.Config{}, note).Upkeep(c.Context()))
			}
			return note(ctx, tx, m, e)
		}).Upkeep(c.Context()))
	c.must(c.inbox(inbox.Config{}, note).Upkeep(c.Context()))
	c.equal("order", order, []outbox.ID{first.ID, second.ID})
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
}

func (c *consuming[Tx]) testReplayWaits() {
	m := thing("k")
	m.Version = 2
	old := c.inbox(inbox.Config{Unknown: inbox.PolicyPark}, c.effect)
	c.expectOutcome(old, m, inbox.OutcomeParked, nil)
	c.replayMessages(consumer, m)
	c.must(old.Upkeep(c.Context()))
	c.equal("still to be replayed", c.onlyDead().Replaying, true)
	next := inbox.New(consumer, c.InboxHarness.Store, map[string]inbox.Route[Tx]{
		"thing.happened@2": inbox.RouteTo(c.effect),
	})
	c.must(next.Upkeep(c.Context()))
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
	c.equal("effects", len(c.all()), 1)
}

// testStranger has an operator replay all that is dead, and the next release expect the other
// service.
func (c *consuming[Tx]) testStranger() {
	m := thing("k")
	m.Source = "somebody/else"
	config := inbox.Config{Sources: []string{"ours"}}
	c.expectOutcome(c.inbox(config, c.effect), m, inbox.OutcomeParked, nil)
	for n := range 2 {
		c.replayMessages(consumer, m)
		c.must(c.inbox(config, c.effect).Upkeep(c.Context()))
		c.equal("effects", len(c.all()), n)
		c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 1-n)
		config.Sources = append(config.Sources, m.Source)
	}
}

func (c *consuming[Tx]) testReplayFails() {
	m := thing("k")
	c.park(m)
	first := c.onlyDead()
	for n := range int32(2) {
		c.replayMessages(consumer, m)
		worse := fmt.Errorf("worse %d", n)
		i := c.inbox(inbox.Config{}, failing[Tx](worse))
		c.must(i.Upkeep(c.Context()))
		c.must(i.Upkeep(c.Context())) // which does nothing
		d := c.onlyDead()
		c.equal("attempts, replays, replaying", fmt.Sprint(d.Attempts, d.Replays, d.Replaying),
			fmt.Sprint(first.Attempts+n+1, n+1, false))
		c.equal("error", d.Error, worse.Error())
	}
}

func (c *consuming[Tx]) testDiscard() {
	blocked, parked, left := thing("k"), thing("k"), thing("k")
	i := c.inbox(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyBlock},
		failing[Tx](errNoStock))
	c.expectOutcome(i, blocked, inbox.OutcomeFailed, inbox.ErrBlocked)
	c.park(parked, left)
	r, err := parts.Of(c.InboxHarness.Store).Inbox.DiscardDeadMessages(c.Context(),
		inboxstore.DiscardDeadMessagesParams{
			Consumer: consumer, IDs: ids([]*outbox.Message{blocked, parked, thing("k")}),
		})
	c.must(err)
	c.equal("discarded", r.Discarded, 2)
	c.equal("what is still dead", c.onlyDead().ID, left.ID)
	c.expectOutcome(i, blocked, inbox.OutcomeDuplicate, nil)
	c.expectOutcome(i, parked, inbox.OutcomeDuplicate, nil)
}

// testBatches has more deliveries at the same time than a batch holds. Some fail, some come twice,
// and some are other versions of an event.
func (c *consuming[Tx]) testBatches() {
	const events, batch = 120, 10
	var applied, failures atomic.Int64
	var handled sync.Map
	handle := func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error {
		if _, again := handled.LoadOrStore(m.ID, true); !again && e.N%20 == 0 {
			failures.Add(1)
			return errRollback
		}
		return c.effect(ctx, tx, m, e)
	}
	i := inbox.New(consumer, c.InboxHarness.Store, map[string]inbox.Route[Tx]{
		"thing.happened@1": inbox.RouteTo(handle), "thing.happened@2": inbox.RouteTo(handle),
	}).Configure(parking(inbox.Config{Batch: batch}))
	var deliveries []*outbox.Message
	for n := range events {
		m := body(fmt.Sprint("k", n), fmt.Sprintf(`{"entity":"entity %d","n":%d}`, n, n))
		other := *m
		other.Version = 2
		deliveries = append(deliveries, m, m, &other)
	}
	rand.Shuffle(len(deliveries), func(a, b int) {
		deliveries[a], deliveries[b] = deliveries[b], deliveries[a]
	})
	var running sync.WaitGroup
	for _, m := range deliveries {
		running.Go(func() {
			if c.deliver(i, m) == inbox.OutcomeApplied {
				applied.Add(1)
			}
		})
	}
	running.Wait()
	c.equal("deliveries that were applied", applied.Load(), events)
	c.equal("events that failed", failures.Load(), events/20)
	c.expectOneEffectEach(deliveries)
}

func (c *consuming[Tx]) testForget() {
	const events = 7
	var all []outbox.ID
	for range events {
		all = append(all, uuid.New())
		c.claim(consumer, all[len(all)-1], consumerstore.ClaimFresh, nil)
	}
	c.claim("another", all[0], consumerstore.ClaimFresh, nil)
	pass := func(retention time.Duration) (forgotten, chunks int) {
		p := consumerstore.ForgetParams{Consumer: consumer, Retention: retention, Limit: 3}
		for {
			r, err := parts.Of(c.InboxHarness.Store).Inbox.Forget(c.Context(), p)
			c.must(err)
			forgotten, chunks = forgotten+r.Forgotten, chunks+1
			if p.After = r.Next; p.After == (outbox.ID{}) {
				return forgotten, chunks
			}
		}
	}
	forgotten, _ := pass(0)
	c.equal("forgotten without a retention", forgotten, 0)
	forgotten, chunks := pass(time.Hour)
	c.equal("forgotten within the retention, chunks", fmt.Sprint(forgotten, chunks), "0 3")
	forgotten = 0
	eventually.True(c, "all are forgotten", func() bool {
		n, _ := pass(time.Microsecond)
		forgotten += n
		return forgotten == events
	})
	for _, id := range all {
		c.claim(consumer, id, consumerstore.ClaimFresh, nil)
	}
	c.claim("another", all[0], consumerstore.ClaimDuplicate, nil)
}

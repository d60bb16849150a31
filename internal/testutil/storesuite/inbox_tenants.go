package storesuite

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withTenants returns the settings of a consumer whose keys belong to tenants.
func withTenants(config inbox.Config) inbox.Config {
	config.Scope, config.TenantKeys = outbox.Scope{Header: "tenant"}, []string{"thing.happened"}
	return config
}

// of returns a tenant's message with the key k.
func of(tenant, text string) *outbox.Message {
	m := body("k", text)
	m.Headers = map[string]string{"tenant": tenant}
	return m
}

// numberOf selects the stored message of an event.
func (c *consuming[Tx]) numberOf(m *outbox.Message) []int64 {
	for _, d := range c.stored(inboxstore.StateAny) {
		if d.ID == m.ID {
			return []int64{d.Number}
		}
	}
	c.Fatalf("%v is not stored", m)
	return nil
}

func (c *consuming[Tx]) retry(m *outbox.Message) {
	r, err := parts.Of(c.InboxHarness.Store).Inbox.RetryWaitingMessages(c.Context(),
		consumerstore.WaitingMessagesParams{Numbers: c.numberOf(m)})
	c.must(err)
	c.equal("messages made due", r.Changed, 1)
}

func (c *consuming[Tx]) testTenantsOfAHold() {
	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{ByTopic: true})
	north, south := of("north", "bad"), of("south", "bad")
	w.deliver(3, north, of("south", "s1"), of("north", "n"))
	for range 40 { // more than a page, which the other tenants have to pass
		w.deliver(1, of("north", "n"))
	}
	w.deliver(1, of("south", "s2")) // s1 is still stored
	w.expect("s1 s2")
	w.deliver(0, of("south", "s3"))
	w.deliver(2, south, of("south", "s4"))
	w.deliver(0, of("west", "w1"))
	w.expect("s1 s2 s3 w1")

	w.fixed = true // so that a retry which comes too early would succeed
	c.retry(south)
	w.expect("s1 s2 s3 w1 bad s4")
	c.retry(north)
	w.expect("s1 s2 s3 w1 bad s4 bad" + strings.Repeat(" n", 41))
	c.equal("stored messages", len(c.stored(inboxstore.StateAny)), 0)
}

func (c *consuming[Tx]) testNoTenant() {
	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{})
	north := of("north", "bad")
	w.deliver(1, north)
	for range 20 {
		w.deliver(1, of("north", "n"))
	}
	w.deliver(1, of("", "all"))
	w.deliver(1, of("south", "s"))
	w.expect("")
	w.fixed = true
	c.retry(north)
	w.expect("bad" + strings.Repeat(" n", 20) + " all s")

	// An earlier release stores no tenant, even if the message names one.
	earlier := of("north", "bad")
	c.waiter(inbox.Config{}, inbox.RetryConfig{}).deliver(1, earlier)
	w.applied = nil
	w.deliver(1, of("south", "s"))
	w.expect("")
	c.retry(earlier)
	w.expect("bad s")
}

func (c *consuming[Tx]) testEarlierRelease() {
	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{})
	w.deliver(1, of("north", "bad"))
	w.deliver(1, of("south", "bad"))

	earlier := c.waiter(inbox.Config{}, inbox.RetryConfig{})
	earlier.deliver(1, of("south", "s"))
	earlier.fixed = true
	c.retryNow()
	earlier.expect("bad bad s")
}

func (c *consuming[Tx]) testFreeingOneTenant() {
	ctx, store := c.Context(), parts.Of(c.InboxHarness.Store).Inbox
	w := c.waiter(withTenants(holdingConfig), inbox.RetryConfig{})
	dead := map[string]*outbox.Message{}
	for _, tenant := range []string{"north", "south", "east", "west"} {
		dead[tenant] = of(tenant, "bad")
		w.deliver(2, dead[tenant], of(tenant, tenant))
	}
	w.fixed = true
	w.expect("")

	_, err := store.DiscardDeadMessages(ctx,
		inboxstore.DiscardDeadMessagesParams{Numbers: c.numberOf(dead["west"])})
	c.must(err)
	w.expect("west")
	_, err = store.ParkWaitingMessages(ctx,
		consumerstore.WaitingMessagesParams{Numbers: c.numberOf(dead["east"])})
	c.must(err)
	w.expect("west east")
	c.replayMessages(consumer, dead["south"])
	w.expect("west east bad south")
	c.equal("north's waiting messages", len(c.stored(inboxstore.StateWaiting)), 1)
}

func (c *consuming[Tx]) testBackoffOfEachTenant() {
	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{})
	var attempts []string
	w.retrier = inbox.NewRetrier(w, inbox.RetryConfig{Attempt: func(
		ctx context.Context, m *outbox.Message, n int,
	) (inbox.Outcome, time.Duration, error) {
		attempts = append(attempts, fmt.Sprint(m.Headers["tenant"], n))
		outcome, err := w.Handle(ctx, m)
		return outcome, time.Hour, err
	}})

	north, south := of("north", "bad"), of("south", "bad")
	w.deliver(1, north)
	w.deliver(1, south)
	for _, m := range []*outbox.Message{south, south, north, south, north} {
		c.retry(m)
		w.expect("")
	}
	c.equal("attempts", strings.Join(attempts, " "), "south2 south3 north2 south4 north3")
}

func (c *consuming[Tx]) testTopicsOfOneQueue() {
	on := func(topic, text string) *outbox.Message {
		m := body("k", text)
		m.Topic = topic
		return m
	}
	w := c.waiter(inbox.Config{Topics: []string{"orders", "payments"}}, inbox.RetryConfig{})
	payment := on("payments", "bad")
	w.deliver(3, payment, on("orders", "o1"), on("payments", "p"))
	w.expect("o1")
	w.deliver(0, on("orders", "o2"))
	w.fixed = true
	w.expect("o1 o2")
	c.retry(payment)
	w.expect("o1 o2 bad p")
}

func (c *consuming[Tx]) testReplaysOfTenants() {
	elsewhere := of("north", "topic")
	elsewhere.Topic = "another"
	all := []*outbox.Message{
		of("north", "bad"), of("north", "n"), of("south", "s1"), elsewhere, of("south", "s2"),
		of("", "all"), of("south", "s3"),
	}
	parker := c.inbox(withTenants(inbox.Config{MaxAttempts: 1}), failing[Tx](errNoStock))
	for _, m := range all {
		c.expectOutcome(parker, m, inbox.OutcomeParked, nil)
	}
	c.replayMessages(consumer, all...)

	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{})
	w.expect("s1 s2 topic")
	w.expect("s1 s2 topic")
}

func (c *consuming[Tx]) testManyFailingTenants() {
	w := c.waiter(withTenants(inbox.Config{}), inbox.RetryConfig{})
	var next []*outbox.Message
	for n := range 12 {
		next = append(next, of(fmt.Sprint("tenant ", n), "bad"))
	}
	w.deliver(14, of("north", "bad"), append(next, of("south", "s"))...)
	c.must(w.retrier.RunOnce(c.Context()))
	c.equal("applied in one turn", strings.Join(w.applied, " "), "s")
}

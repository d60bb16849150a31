package storesuite

import (
	"bytes"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// This file tests blocked messages that have no hold, because their sender still has them.

// block has the consumer give up on a new message of a key.
func (w *waiter[Tx]) block(key string) *outbox.Message {
	w.c.Helper()
	m := body(key, "bad")
	w.c.expectOutcome(w.Inbox, m, inbox.OutcomeFailed, inbox.ErrBlocked)
	return m
}

func (c *consuming[Tx]) testFindingResolved() {
	ctx, store := c.Context(), parts.Of(c.InboxHarness.Store).Inbox
	w := c.waiter(holdingConfig, inbox.RetryConfig{})
	applied, unknown := body("applied", "1"), body("unknown", "2")
	w.deliver(0, applied)
	blocked, discarded := w.block("blocked"), w.block("discarded")
	_, err := store.DiscardDeadMessages(ctx, inboxstore.DiscardDeadMessagesParams{
		Consumer: w.Consumer(), IDs: []outbox.ID{discarded.ID},
	})
	c.must(err)

	events := []outbox.ID{blocked.ID, applied.ID, unknown.ID, discarded.ID}
	got, err := w.Commands().FindResolved(ctx, events)
	c.must(err)
	sorted := func(ids ...outbox.ID) []outbox.ID {
		slices.SortFunc(ids, func(a, b outbox.ID) int { return bytes.Compare(a[:], b[:]) })
		return ids
	}
	c.equal("resolved", slices.Equal(sorted(got...), sorted(applied.ID, discarded.ID)), true)

	got, err = store.FindHandled(ctx, "another", events)
	c.must(err)
	c.equal("resolved for another consumer", len(got), 0)
}

func (c *consuming[Tx]) testParkingUnheld() {
	w := c.waiter(holdingConfig, inbox.RetryConfig{})
	w.deliver(2, body("held", "bad"), body("held", "1"))
	w.block("released")
	var p consumerstore.WaitingMessagesParams
	for _, d := range c.stored(inboxstore.StateAny) {
		p.Numbers = append(p.Numbers, d.Number)
	}
	w.block("not selected")

	r, err := parts.Of(c.InboxHarness.Store).Inbox.ParkUnheldMessages(c.Context(), p)
	c.must(err)
	c.equal("parked", r.Changed, 1)
	for _, d := range c.stored(inboxstore.StateAny) {
		c.equal("a message of the key "+d.Key+" blocks", d.Blocking, d.Key != "released")
	}
}

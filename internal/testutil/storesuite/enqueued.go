package storesuite

import (
	"context"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestEnqueued tests that a store lists a transaction's events for package outboxtest. The
// harness's Outbox must implement outboxtest.Store.
func TestEnqueued[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"a transaction's events are listed": (*consuming[Tx]).testListsEnqueued,
	})
}

// TestEnqueuedOverlap tests that other transactions' events are not listed. It applies to databases
// that record which transaction wrote a row.
func TestEnqueuedOverlap[Tx any](t *testing.T, open func(t *testing.T) InboxHarness[Tx]) {
	runInboxTests(t, open, map[string]func(*consuming[Tx]){
		"events of other transactions are not listed": (*consuming[Tx]).testListsNoOthers,
	})
}

func (c *consuming[Tx]) testListsEnqueued() {
	store := c.Outbox.(outboxtest.Store[Tx])
	cause := uuid.New()
	err := c.inTx(func(ctx context.Context, tx Tx) error {
		outboxtest.RequireNotEnqueued(c.T, store, tx)
		var events []outbox.Event
		for n := range int64(20) {
			e := outboxtest.Event{Entity: "a", N: n}
			events = append(events, e)
			id, err := c.Enqueue(ctx, tx, e, outbox.WithCausation(cause),
				outbox.WithHeader("tenant", "x"))
			c.must(err)
			m := outboxtest.RequireEnqueued(c.T, store, tx, events...)[n]
			if m.ID != id || m.CausationID != cause || m.Key != "a" || m.Topic != "things" ||
				m.Source == "" || m.Headers["tenant"] != "x" || m.CreatedAt.IsZero() {
				c.Errorf("event %d is listed as %+v", n, []any{m.ID, m.CausationID, m.Key, m.Topic,
					m.Source, m.Headers, m.CreatedAt})
			}
		}
		return errRollback
	})
	c.equal("error", err, errRollback)
	c.must(c.inTx(func(_ context.Context, tx Tx) error {
		outboxtest.RequireNotEnqueued(c.T, store, tx)
		return nil
	}))
}

func (c *consuming[Tx]) testListsNoOthers() {
	store := c.Outbox.(outboxtest.Store[Tx])
	enqueue := func(ctx context.Context, tx Tx, entity string) {
		_, err := c.Enqueue(ctx, tx, outboxtest.Event{Entity: entity})
		c.must(err)
	}
	c.must(c.inTx(func(ctx context.Context, tx Tx) error {
		enqueue(ctx, tx, "committed before")
		return nil
	}))
	c.must(c.inTx(func(ctx context.Context, tx Tx) error {
		enqueue(ctx, tx, "mine")
		return c.inTx(func(ctx context.Context, other Tx) error {
			outboxtest.RequireNotEnqueued(c.T, store, other)
			enqueue(ctx, other, "of another")
			outboxtest.RequireEnqueued(c.T, store, other, outboxtest.Event{Entity: "of another"})
			outboxtest.RequireEnqueued(c.T, store, tx, outboxtest.Event{Entity: "mine"})
			return nil
		})
	}))
}

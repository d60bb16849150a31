package simulator

import (
	"context"
	"net/http"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// This file has the stories about consumers that snooze, and about the store's middleware.

// snoozedKey has a message that snoozes more often than it has attempts. Its key must wait, because
// the message would be parked and passed if the snoozes used attempts.
func snoozedKey(w *trial) {
	w.fail("a1", inbox.Snooze(tick))
	w.publish("a1 a2 b1")
	w.await("b1")
	simulate.Pass(6 * tick)

	w.repair("a1")
	w.await("a1", "a2")
}

// snoozedReplay has a parked message whose replay snoozes, so that it is parked again.
func snoozedReplay(w *trial) {
	w.fail("a1", errInvalid)
	w.publish("a1 a2")
	w.await("a2")

	w.fail("a1", inbox.Snooze(time.Hour))
	w.command("inbox replay --all")
	w.awaitRows(1, "inbox_dead WHERE last_error LIKE '%snoozed%'")

	w.repair("a1")
	w.command("inbox replay --all")
	w.await("a1")
}

// useMiddleware gives the store middleware that writes before and after each handler, so that the
// sweep fails its statements too.
func (p *process) useMiddleware() {
	write := func(ctx context.Context, tx any, side string) error {
		return wrap(tx).exec(ctx, "INSERT INTO wrapped (side) VALUES ('"+side+"')")
	}
	storetest.Use(p.store,
		func(ctx context.Context, tx any, next func(context.Context) error) error {
			if err := write(ctx, tx, "before"); err != nil {
				return err
			}
			if err := next(ctx); err != nil {
				return err
			}
			return write(ctx, tx, "after")
		})
}

// wrappedHandlers has each kind of transaction that the store's middleware encloses.
func wrappedHandlers(w *trial) {
	oneOfEach(w)
	w.request("direct", "e1", http.StatusOK)
	w.request("middleware", "f1", http.StatusOK)
	w.request("finish", "g1", http.StatusOK)
	w.await("e1", "f1", "g1 accepted", "g1")

	// Each effect of a handler has had a transaction of its own.
	handled := w.count("applied WHERE label NOT LIKE '/%'")
	w.checkWrapped(handled, handled)
}

// wrappedSets has the sets of two tenants. Each set gets one call of the store's middleware.
func wrappedSets(w *trial) {
	w.publish("a1 b1 c1 a2", outbox.WithHeader(tenantHeader, "north"))
	w.publish("d1 e1", outbox.WithHeader(tenantHeader, "south"))
	w.await("a1", "b1", "c1", "a2", "d1", "e1")
	w.checkWrapped(2, 6)
}

// checkWrapped checks how many calls of the store's middleware have committed, and that each has
// committed both of its writes.
func (w *trial) checkWrapped(least, most int) {
	before := w.count("wrapped WHERE side = 'before'")
	after := w.count("wrapped WHERE side = 'after'")
	if before != after || before < least || before > most {
		w.Errorf("the middleware has %d writes before its handlers and %d after, want %d to %d "+
			"of each", before, after, least, most)
	}
}

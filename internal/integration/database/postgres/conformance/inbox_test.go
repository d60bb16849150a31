package conformance_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// store is what all generated stores have in common.
type store interface {
	storesuite.Store
	inbox.Store[pgx.Tx]
}

func TestPlainInbox(t *testing.T) {
	t.Parallel()
	storesuite.TestInbox(t, plainInbox)
	storesuite.TestDeadInbox(t, plainInbox)
	storesuite.TestWaitingInbox(t, plainInbox)
	storesuite.TestInboxOverlap(t, plainInbox)
	storesuite.TestDeadInboxOverlap(t, plainInbox)
}

// TestWhatIsEnqueuedIsListed is for users' tests.
func TestWhatIsEnqueuedIsListed(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) storesuite.InboxHarness[pgx.Tx]{
		"plain": plainInbox, "prefixed": prefixedInbox,
	} {
		t.Run(name, func(t *testing.T) {
			storesuite.TestEnqueued(t, open)
			storesuite.TestEnqueuedOverlap(t, open)
		})
	}
}

// TestWhatIsCopiedIsListed has so many events that they travel by COPY.
func TestWhatIsCopiedIsListed(t *testing.T) {
	t.Parallel()
	pool := openPlain(t)
	s := events.NewStore(pool)
	tx, err := pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback(t.Context()) }()
	list := make([]events.Event, 32)
	want := make([]outbox.Event, len(list))
	for n := range list {
		e := events.ThingHappenedV1{Entity: "key", N: int64(n)}
		list[n], want[n] = e, e
	}
	if _, err := s.Enqueue(t.Context(), tx, list...); err != nil {
		t.Fatal(err)
	}
	outboxtest.RequireEnqueued(t, s, tx, want...)
}

func plainInbox(t *testing.T) storesuite.InboxHarness[pgx.Tx] {
	s := events.NewStore(openPlain(t))
	return inboxHarness(s, func(tx pgx.Tx) storesuite.Tx { return plainTx{tx, s} })
}

func prefixedInbox(t *testing.T) storesuite.InboxHarness[pgx.Tx] {
	pool := open(t, &prefixedTables)
	s := prefixed.NewStore(pool)
	return inboxHarness(s, func(tx pgx.Tx) storesuite.Tx { return prefixedTx{tx, s} })
}

func inboxHarness(s store, wrap func(pgx.Tx) storesuite.Tx) storesuite.InboxHarness[pgx.Tx] {
	return storesuite.InboxHarness[pgx.Tx]{
		Store:  s,
		Outbox: s,
		Enqueue: func(ctx context.Context, tx pgx.Tx, e outboxtest.Event,
			opts ...outbox.EnqueueOption) (outbox.ID, error) {
			ids, err := wrap(tx).Enqueue(ctx, []outbox.Event{e}, opts...)
			if err != nil {
				return outbox.ID{}, err
			}
			return ids[0], nil
		},
		Break: func(tx pgx.Tx) { _ = tx.Conn().Close(context.Background()) },
	}
}

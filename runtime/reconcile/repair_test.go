package reconcile_test

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

func TestEachRepairGivesItsOwnEventAHeader(t *testing.T) {
	tenantOf := map[string]string{"north/1": "north", "south/1": "south", "shared": ""}
	transact := func(_ context.Context, f func(tx any) error) error { return f(nil) }
	rebuild := func(ctx context.Context, _ any, key string) (outboxtest.Event, error) {
		if tenantOf[key] != "" {
			reconcile.SetHeader(ctx, "tenant", tenantOf[key])
		}
		return outboxtest.Event{Entity: key}, nil
	}
	var enqueued *outbox.Message
	enqueue := func(
		_ context.Context, _ any, e outboxtest.Event, options ...outbox.EnqueueOption,
	) (outbox.ID, error) {
		enqueued = outboxtest.Message(t, e, options...)
		return enqueued.ID, nil
	}

	repair := reconcile.NewRepair(transact, rebuild, enqueue)
	for _, key := range []string{"north/1", "shared", "south/1"} {
		if err := repair.Run(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		if got := enqueued.Headers["tenant"]; got != tenantOf[key] {
			t.Errorf("%s: got the tenant %q, want %q", key, got, tenantOf[key])
		}
	}
}

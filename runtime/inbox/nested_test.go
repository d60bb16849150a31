package inbox

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func inboxCalling(consumer string, c Config, handle func(context.Context)) *Inbox[int] {
	route := func(ctx context.Context, _ int, _ *outbox.Message) error {
		handle(ctx)
		return nil
	}
	return New(consumer, storetest.Typed[int](new(meminbox.Store)),
		map[string]Route[int]{"paid@1": route}).Configure(c)
}

func TestHandlerCanPassItsContextToAnotherInbox(t *testing.T) {
	m, published := &outbox.Message{ID: uuid.New(), Type: "paid", Version: 1}, time.Now()
	config := Config{MaxAttempts: 3, Set: 2}
	var outer *Inbox[int]
	inner := inboxCalling("inner", config, nil)
	outer = inboxCalling("outer", config, func(ctx context.Context) {
		if inner.engine.isSuspect(ctx, m) {
			t.Error("the inner inbox would wait for the outer one's isolation")
		}
		if p, _ := inner.engine.takePlace(ctx, m); p != nil {
			t.Error("the inner inbox took the outer one's place in the run")
		}
		other := &outbox.Message{ID: uuid.New()}
		if inner.engine.stored.PassOf(ctx, m) != (waiting.Pass{}) ||
			outer.engine.stored.PassOf(ctx, other) != (waiting.Pass{}) {
			t.Error("another consumer or event may pass the hold")
		}
		if got, _ := inner.engine.isOld(ctx); !got.Equal(published) {
			t.Errorf("got the publish time %v, want %v", got, published)
		}
		nested := inner.engine.stored.PassingHold(ContextWithRedelivery(ctx), m)
		if !delivery.From(nested).Redelivered || delivery.From(ctx).Redelivered ||
			outer.engine.stored.PassOf(ctx, m) == (waiting.Pass{}) {
			t.Error("the inner delivery changed the outer one")
		}
	})
	attempts := []func(context.Context) (Outcome, error){
		func(ctx context.Context) (Outcome, error) {
			return outer.Handle(ContextWithRedelivery(outer.engine.stored.PassingHold(ctx, m)), m)
		},
	}
	got := HandleRun(ContextWithPublishTime(t.Context(), published), slices.Values(attempts))
	if got[0] != (Result{Outcome: OutcomeApplied}) {
		t.Errorf("got %+v", got)
	}
}

// BenchmarkHandle measures a delivery without its database.
func BenchmarkHandle(b *testing.B) {
	i := inboxCalling("stock", Config{MaxAttempts: 3}, func(context.Context) {})
	m, published := &outbox.Message{ID: uuid.New(), Type: "paid", Version: 1}, time.Now()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := i.Handle(ContextWithPublishTime(b.Context(), published), m); err != nil {
			b.Fatal(err)
		}
	}
}

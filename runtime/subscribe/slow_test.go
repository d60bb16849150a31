package subscribe

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

type hangingConsumer struct{}

func (hangingConsumer) Consumer() string { return "stock" }

func (hangingConsumer) Handle(ctx context.Context, _ *outbox.Message) (inbox.Outcome, error) {
	<-ctx.Done()
	return inbox.OutcomeFailed, ctx.Err()
}

// A pushed delivery has the context of its request, which knows nothing of the service.
func TestHangingPushedDeliveryIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := NewPushed(hangingConsumer{}, Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		var running delivery.Running
		go func() { _ = p.Run(env.With(t.Context(), env.Env{Attempts: &running})) }()
		synctest.Wait()
		m := &outbox.Message{ID: uuid.New(), Type: "order.placed", Version: 1}
		go func() { _, _ = p.Deliver(t.Context(), &Delivery{Message: m}) }()
		time.Sleep(4 * time.Minute)
		want := delivery.SlowAttempt{
			Consumer: "stock", Type: "order.placed@1", ID: m.ID, Age: 4 * time.Minute,
			Timeout: 5 * time.Minute,
		}
		if got := running.Slow(); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(2 * time.Minute)
		if got := running.Slow(); len(got) > 0 {
			t.Errorf("got %+v after the timeout", got)
		}
	})
}

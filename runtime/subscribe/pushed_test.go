package subscribe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

type contextRecorder struct{ got context.Context }

func (r *contextRecorder) Handle(ctx context.Context, _ *outbox.Message) (inbox.Outcome, error) {
	r.got = ctx
	return inbox.OutcomeApplied, nil
}

func TestPushedHandlerHasTheValuesOfTheRequestAndOfRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h contextRecorder
		p, err := NewPushed(&h, Config{})
		if err != nil {
			t.Fatal(err)
		}
		failing, limits, noStore := new(delivery.Failing), new(env.Resources), errors.New("none")
		run := env.With(t.Context(), env.Env{Failing: failing, Shared: new(env.Resources)})
		go func() { _ = p.Run(inbox.ContextWithRedelivery(run)) }()
		synctest.Wait()

		request := env.With(t.Context(), env.Env{Shared: limits})
		request = delivery.With(request, delivery.Info{StoreErr: noStore})
		m := &outbox.Message{ID: uuid.New(), Type: "order.placed", Version: 1}
		if _, err := p.Deliver(request, &Delivery{Message: m}); err != nil {
			t.Fatal(err)
		}
		if env.From(h.got).Failing != failing || !delivery.From(h.got).Redelivered {
			t.Error("the request hid a value of Run that it does not have")
		}
		if env.From(h.got).Shared != limits || delivery.From(h.got).StoreErr != noStore {
			t.Error("the request's own values were lost")
		}
	})
}

package subscribe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/ambient"
	"github.com/outboxgen/outboxgen/runtime/internal/shared"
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
		failing, limits, noStore := new(ambient.Failing), new(shared.Resources), errors.New("none")
		run := shared.With(ambient.WithFailing(t.Context(), failing), new(shared.Resources))
		go func() { _ = p.Run(inbox.ContextWithRedelivery(run)) }()
		synctest.Wait()

		request := shared.With(t.Context(), limits)
		request = ambient.WithStoreError(request, noStore)
		m := &outbox.Message{ID: uuid.New(), Type: "order.placed", Version: 1}
		if _, err := p.Deliver(request, &Delivery{Message: m}); err != nil {
			t.Fatal(err)
		}
		if ambient.FailingOf(h.got) != failing || !inbox.IsRedelivery(h.got) {
			t.Error("the request hid a value of Run that it does not have")
		}
		if shared.From(h.got) != limits || ambient.StoreError(h.got) != noStore {
			t.Error("the request's own values were lost")
		}
	})
}

package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/durability"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// unreadableBroker is a publisher whose settings cannot be read, so that the relay searches the
// store for holds.
type unreadableBroker struct{ *refusingTopic }

func (unreadableBroker) CheckDurability(context.Context, string) ([]string, error) {
	return nil, errors.New("no answer")
}

func TestErrorThatOnlyQuotesAHoldDoesNotHoldTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &refusingTopic{t: t, store: memstore.New(16), answer: func(key string) error {
			if key == "quoting" {
				return errors.New("another service says: " + durability.ErrHeld.Error())
			}
			return nil
		}}
		config := outbox.Config{MaxAttempts: 1000, Logger: slog.New(slog.DiscardHandler)}
		var err error
		if r.Relay, err = outbox.NewRelay(r.store, unreadableBroker{r}, config); err != nil {
			t.Fatal(err)
		}
		servicetest.Go(t, r.Run)

		r.enqueue("quoting")
		time.Sleep(5 * time.Minute)
		r.enqueue("a", "b")
		time.Sleep(time.Minute)
		if got := r.Stats().Published; got != 2 {
			t.Errorf("got %d published events, want 2", got)
		}
	})
}

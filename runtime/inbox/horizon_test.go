package inbox_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// forgetfulStore has deleted the records of the events that it handled until a time.
type forgetfulStore struct {
	*memStore
	until time.Time
}

func (s forgetfulStore) Parts() storage.Parts { return s.replacedBy(s) }

func (s forgetfulStore) ReadHorizon(
	context.Context, any, consumerstore.ReadHorizonParams,
) (consumerstore.ReadHorizonResult, error) {
	return consumerstore.ReadHorizonResult{HandledAt: s.until}, nil
}

// The broker's clock may be a second ahead of the database's, so a message that seems to have been
// published just after the horizon may have been handled before it.
func TestMessagesAreParkedUntilASecondAfterTheHorizon(t *testing.T) {
	horizon := time.Now().Add(-48 * time.Hour)
	outcomes := map[time.Duration]inbox.Outcome{
		-time.Hour:                     inbox.OutcomeParked,
		-time.Millisecond:              inbox.OutcomeParked,
		0:                              inbox.OutcomeParked,
		time.Second - time.Millisecond: inbox.OutcomeParked,
		time.Second:                    inbox.OutcomeApplied,
		time.Hour:                      inbox.OutcomeApplied,
	}

	for name, config := range map[string]inbox.Config{
		"after an operator's purge": {},
		"with a retention":          {Retention: 24 * time.Hour},
		"in batches":                {Retention: 24 * time.Hour, Batch: 10},
		"in sets":                   {Retention: 24 * time.Hour, Set: 10},
	} {
		for offset, want := range outcomes {
			store := forgetfulStore{newMemStore(), horizon}
			route := func(_ context.Context, tx *memTx, _ *outbox.Message) error {
				tx.effect("booked")
				return nil
			}
			i := inbox.New("books", inbox.Store[*memTx](store),
				map[string]inbox.Route[*memTx]{"x@1": route}).Configure(config)

			ctx := inbox.ContextWithPublishTime(t.Context(), horizon.Add(offset))
			got, err := i.Handle(ctx, &outbox.Message{ID: uuid.New(), Type: "x", Version: 1})

			hasEffect := slices.Contains(store.applied(), "booked")
			if got != want || hasEffect != (want == inbox.OutcomeApplied) {
				t.Errorf("%s, %v after the horizon: got %v, %v and the effects %v, want %v",
					name, offset, got, err, store.applied(), want)
			}
		}
	}
}

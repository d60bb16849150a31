package inbox_test

import (
	"context"
	"errors"
	"log"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type withoutGrant struct{ *memStore }

func (s withoutGrant) Parts() storage.Parts { return s.replacedBy(s) }

func (withoutGrant) CountFailure(
	context.Context, any, consumerstore.CountFailureParams,
) (consumerstore.CountFailureResult, error) {
	return consumerstore.CountFailureResult{},
		errors.New("Error 1142 (42000): INSERT command denied")
}

// The test is not parallel, because it reads the default logger.
func TestInboxThatCannotAnnounceItsEventsLogsTheGrant(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	i := inbox.New(uuid.NewString(), withoutGrant{newMemStore()}, map[string]inbox.Route[*memTx]{
		"order.placed@1": func(context.Context, *memTx, *outbox.Message) error { return nil },
	}).Configure(inbox.Config{Sources: []string{"shop"}})
	for range 2 {
		m := &outbox.Message{ID: uuid.New(), Type: "order.placed", Version: 1}
		if outcome, err := i.Handle(t.Context(), m); outcome != inbox.OutcomeApplied {
			t.Errorf("got %v, %v, want the event applied", outcome, err)
		}
	}
	if strings.Count(logged.String(), "GRANT") != 1 {
		t.Errorf("got the log %q, want one GRANT", &logged)
	}
}

package service

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

type refusingStore struct {
	eventstore.Operator
	err error
}

func (s refusingStore) Inspect(
	context.Context, eventstore.InspectParams,
) (eventstore.InspectResult, error) {
	return eventstore.InspectResult{}, s.err
}

type deniedTable string

func (deniedTable) SQLState() string { return "42501" }

func (table deniedTable) Error() string {
	return "ERROR: permission denied for table " + string(table) + " (SQLSTATE 42501)"
}

func TestWorkerIsReadyWithoutAGrantOnTheOutbox(t *testing.T) {
	for err, want := range map[error]bool{
		handlertx.ErrOutboxDenied: true, deniedTable("app_outbox"): true,
		deniedTable("outbox_meta"): false, handlertx.ErrReadOnly: false,
	} {
		store := withoutOutbox{refusingStore{err: err}}
		if _, got := store.Inspect(t.Context(), eventstore.InspectParams{}); (got == nil) != want {
			t.Errorf("%v: got %v, want ready: %t", err, got, want)
		}
	}
}

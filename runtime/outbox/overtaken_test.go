package outbox

import (
	"context"
	"maps"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// pendingEvents is a store that can only find its events.
type pendingEvents struct {
	eventstore.Operator
	events []eventstore.EventStatus
}

func (p pendingEvents) FindEvents(
	context.Context, eventstore.FindEventsParams,
) (eventstore.FindEventsResult, error) {
	return eventstore.FindEventsResult{Events: p.events}, nil
}

func TestOnlyAnEventOfItsOwnTenantOvertakesAnEvent(t *testing.T) {
	t.Parallel()
	north, south, shared := ID{1}, ID{2}, ID{3}
	var store pendingEvents
	for id, tenant := range map[ID]string{north: "north", south: "south", shared: ""} {
		store.events = append(store.events, eventstore.EventStatus{
			ID: id, Seq: 1, Topic: "orders", Key: "42", KeyTenant: tenant,
		})
	}

	o := &overtakes{tenantHeader: "tenant", swept: map[ordering.Key]int64{}}
	o.note([]eventstore.Sighting{
		{Seq: 2, Topic: "orders", Key: "42", Headers: `{"tenant":"north"}`},
	})
	if _, err := o.check(t.Context(), &eventstore.Core{Operator: store}); err != nil {
		t.Fatal(err)
	}
	if want := (map[ID]bool{north: true, shared: true}); !maps.Equal(o.suspects, want) {
		t.Errorf("got the suspects %v, want %v", o.suspects, want)
	}
}

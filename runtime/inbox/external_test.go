package inbox_test

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func expectOutcome(t *testing.T, h inbox.Handler, m *outbox.Message, want inbox.Outcome) {
	t.Helper()
	if got, err := h.Handle(t.Context(), m); got != want {
		t.Fatalf("%s: got %v, %v; want %v", m.Type, got, err, want)
	}
}

// received returns a foreign record as a subscriber of h identifies it.
func received(
	t *testing.T, h inbox.Handler, topic string, headers map[string]string,
) *outbox.Message {
	t.Helper()
	s, err := subscribe.New(nil, h, subscribe.Config{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := s.Recognise(cloudevents.Binding{Prefix: "ce_"}.DecodeRecord(cloudevents.Record{
		Topic: topic, Headers: maps.All(headers), Body: []byte("{}"), Position: uuid.NewString(),
	}))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestExternalEventsThatShareAUUIDGetIDsOfTheirOwn(t *testing.T) {
	t.Parallel()
	s, id, place := newMemStore(), uuid.NewString(), []string{"header.id"}
	route := func(_ context.Context, tx *memTx, m *outbox.Message) error {
		tx.effect(m.ID.String())
		return nil
	}
	routes := map[string]inbox.Route[*memTx]{"paid@1": route, "refunded@1": route}
	i := inbox.New("books", s, routes).Configure(inbox.Config{Formats: []inbox.Format{
		{Event: "paid@1", Topic: "payments", ID: place, External: true},
		{Event: "refunded@1", Topic: "refunds", ID: place, External: true},
	}})

	for _, topic := range []string{"payments", "refunds"} {
		headers := map[string]string{"id": id}
		expectOutcome(t, i, received(t, i, topic, headers), inbox.OutcomeApplied)
		expectOutcome(t, i, received(t, i, topic, headers), inbox.OutcomeDuplicate)
	}
	if got := s.applied(); len(got) != 2 || got[0] == got[1] || slices.Contains(got, id) {
		t.Errorf("the handlers saw %v, want two ids other than %s", got, id)
	}
}

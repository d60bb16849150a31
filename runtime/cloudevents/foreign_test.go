package cloudevents_test

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// TestAStrangersMessageIsKnownByItsBestID has ids of different kinds and places. Messages that have
// the better one in common are the same.
func TestAStrangersMessageIsKnownByItsBestID(t *testing.T) {
	t.Parallel()
	id := func(headers map[string]string, topic string, ids ...string) uuid.UUID {
		return nats.DecodeForeign(topic, maps.All(headers), nil, ids...).ID
	}
	event := map[string]string{"ce-id": "A-17", "ce-source": "erp"}
	known := map[string]string{"ce-id": order().ID.String()}
	for name, pair := range map[string][2]uuid.UUID{
		"event id": {id(event, "a", "m1", "a/1"), id(event, "b", "m2", "b/2")},
		"uuid":     {id(known, "a", "m1", "a/1"), order().ID},
		"message":  {id(nil, "a", "m1", "a/1"), id(nil, "a", "m1", "a/2")},
		"place":    {id(nil, "a", "", "a/1"), id(nil, "a", "", "a/1")},
	} {
		if pair[0] != pair[1] || pair[0] == uuid.Nil {
			t.Errorf("%s: got %v", name, pair)
		}
	}
	different := map[uuid.UUID]bool{
		id(event, "a"): true, id(map[string]string{"ce-id": "A-17"}, "a"): true,
		id(nil, "a", "A-17"): true, id(nil, "b", "A-17"): true, id(nil, "a", "", "a/1"): true,
		id(nil, "a", "", "a/2"): true,
	}
	if len(different) != 6 {
		t.Errorf("got %d ids of 6 messages", len(different))
	}
}

func TestAStrangersMessageKeepsWhatCanBeRead(t *testing.T) {
	t.Parallel()
	got := nats.DecodeForeign("orders", maps.All(map[string]string{
		"ce-id": order().ID.String(), "ce-type": "com.example.order", "ce-source": "erp",
		"ce-time": "yesterday", "ce-partitionkey": "k%00", "tenant": "a", "nats-msg-id": "1",
	}), []byte("<order/>"))
	want := &outbox.Message{
		ID: order().ID, Source: "erp", Topic: "orders", Payload: []byte("<order/>"),
		Headers: map[string]string{"tenant": "a"},
		Attributes: map[string]string{
			"id": order().ID.String(), "type": "com.example.order", "source": "erp",
			"time": "yesterday", "partitionkey": "k\x00",
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

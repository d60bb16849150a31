package outboxredis

import (
	"errors"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func sample() *outbox.Message {
	return &outbox.Message{
		ID: outbox.ID{15: 1}, Type: "order.placed", Version: 1, Source: "shop", Topic: "orders",
		Key: "k 1", Payload: []byte("{}"), ContentType: eventstore.ContentType,
		CreatedAt: time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC),
		Headers:   map[string]string{"payload": "a header", "metadata": "another"},
	}
}

// Streams outlive releases, so this format must not change.
func TestEntryFormat(t *testing.T) {
	want := []any{
		"ce-datacontenttype", "application/json",
		"ce-id", "00000000-0000-0000-0000-000000000001",
		"ce-partitionkey", "k 1",
		"ce-source", "shop",
		"ce-specversion", "1.0",
		"ce-time", "2027-01-02T03:04:05Z",
		"ce-type", "order.placed@1",
		"metadata", "another",
		"payload", "a header",
		"payload", "{}",
	}
	if got, _, err := encode(sample()); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestHeadersMayHaveTheNamesOfFields(t *testing.T) {
	for _, wire := range []outbox.Wire{
		{}, {Envelope: "structured"}, {Envelope: "plain", IDHeader: "id", TypeHeader: "type"},
		{Envelope: "plain", IDHeader: watermillID, TypeHeader: "name"},
	} {
		sent := sample()
		sent.Wire = wire
		fields, _, err := encode(sent)
		if err != nil {
			t.Fatal(err)
		}
		got, err := decode(sent.Topic, "1-0", fields)
		if err != nil || got.ID != sent.ID || got.Key != sent.Key || string(got.Payload) != "{}" ||
			!maps.Equal(got.Headers, sent.Headers) {
			t.Errorf("%+v: got %q with %q and %v", wire, got.Payload, got.Headers, err)
		}
	}
}

func TestMalformedMetadataLeavesAForeignMessage(t *testing.T) {
	for _, metadata := range []string{
		"text", "\x81\xa1a", "\x81\xa1a\x01", "\xdf\xff\xff\xff\xff", "\x81\xdb\xff\xff\xff\xff",
	} {
		m, err := decode("orders", "1-0",
			[]any{watermillID, "7", watermillHeaders, metadata, bodyField, "body"})
		if !errors.Is(err, cloudevents.ErrForeign) || string(m.Payload) != "body" {
			t.Errorf("%q: got %q and %v, want a foreign message", metadata, m.Payload, err)
		}
	}
}

func TestOnlyPlausibleIDsAreTimes(t *testing.T) {
	for id, want := range map[string]time.Time{
		"1800000000000-5": time.UnixMilli(1800000000000), "7-0": {}, "18446744073709551615-0": {},
	} {
		if got := timeOf(id); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", id, got, want)
		}
	}
}

package subscribe

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var parcelShipped = inbox.Format{
	Event: "parcel.shipped@1", Topic: "parcels", WireType: "Shipped", External: true,
	Type: []string{"attribute.type"}, ID: []string{"attribute.id"},
}

const shippedBody = `{"specversion":"1.0","type":"Shipped","source":"s","id":"1","data":{"a":1}}`

// admittedRecord admits a Kafka record with the key k.
func admittedRecord(topic, contentType, body string, all ...inbox.Format) *Delivery {
	s := &Subscriber{
		reader: newReader(inbox.Config{Formats: all}, Config{}), handler: new(inbox.Inbox[any]),
	}
	d, headers := new(Delivery), map[string]string{"tenant": "t"}
	if contentType != "" {
		headers["content-type"] = contentType
	}
	d.Message, d.Err = cloudevents.Binding{Prefix: "ce_", ContentType: "content-type"}.DecodeRecord(
		cloudevents.Record{Topic: topic, Headers: maps.All(headers), Body: []byte(body)})
	d.Message.Key = "k"
	s.admit(d)
	return d
}

func TestStructuredEventNeedsNoContentType(t *testing.T) {
	want := admittedRecord("parcels", cloudevents.MediaTypeJSON, shippedBody, parcelShipped).Message
	for _, contentType := range []string{"", "application/json"} {
		d := admittedRecord("parcels", contentType, shippedBody, parcelShipped)
		if m := d.Message; d.Err != nil || m.Type != "parcel.shipped" || m.ID != want.ID ||
			string(m.Payload) != `{"a":1}` || m.Key != "k" || m.Headers["tenant"] != "t" {
			t.Errorf("%q: got %v, %v", contentType, m, d.Err)
		}
		other := strings.Replace(shippedBody, "Shipped", "Lost", 1)
		if d = admittedRecord("parcels", contentType, other, parcelShipped); d.Err != nil ||
			d.Message.Type != external.Undeclared("Lost") {
			t.Errorf("%q: an unhandled type became %s, %v", contentType, d.Message.Type, d.Err)
		}
	}
}

func TestQueuePrefersAFormatWithAType(t *testing.T) {
	untyped := inbox.Format{Event: "reading.taken@1", Topic: "readings", External: true}
	d := admittedRecord("queue", cloudevents.MediaTypeJSON, shippedBody, untyped, parcelShipped)
	if d.Message.Type != "parcel.shipped" {
		t.Errorf("got %s", d.Message.Type)
	}
}

func TestPartlyUnreadableTypeIsParked(t *testing.T) {
	for _, body := range []string{`{"action":"opened","id":`, `{"action":["opened"]}`, ""} {
		if d, ok := admitted("issues", "issue", body); !ok ||
			!errors.Is(d.Err, external.ErrUnreadable) {
			t.Errorf("%s: got %s, %v", body, d.Message.Type, d.Err)
		}
		if d, _ := admitted("issues", "star", body); d.Err != nil {
			t.Errorf("%s: an unhandled type was parked: %v", body, d.Err)
		}
	}
}

func TestAdoptedMessageLosesThePropagatedHeadersOfItsSender(t *testing.T) {
	s := new(Subscriber)
	s.config.Adopt = func(m *outbox.Message) bool {
		m.Type, m.Version = "parcel.shipped", 1
		m.Headers["request-id"] = "chosen"
		return true
	}
	s.reader = newReader(inbox.Config{Propagate: []string{"tenant", "request-id"}}, s.config)
	headers := map[string]string{"tenant": "claimed", "request-id": "claimed", "other": "kept"}
	d := new(Delivery)
	d.Message, d.Err = cloudevents.Binding{Prefix: "ce_", ContentType: "content-type"}.DecodeRecord(
		cloudevents.Record{Topic: "parcels", Headers: maps.All(headers), Body: []byte("{}")})

	want := map[string]string{"request-id": "chosen", "other": "kept"}
	if !s.admit(d) || !maps.Equal(d.Message.Headers, want) {
		t.Errorf("got %v and the error %v, want %v", d.Message.Headers, d.Err, want)
	}
}

func TestMessageThatAdoptDeclinesIsParkedUntilAReplayAdoptsIt(t *testing.T) {
	offer := func(adopt func(*outbox.Message) bool) (*Subscriber, *Delivery) {
		s := &Subscriber{handler: new(inbox.Inbox[any])}
		s.reader = newReader(inbox.Config{Topics: []string{"parcels"}}, Config{Adopt: adopt})
		headers := map[string]string{"content-type": cloudevents.MediaTypeJSON}
		binding, d := cloudevents.Binding{Prefix: "ce_", ContentType: "content-type"}, new(Delivery)
		d.Message, d.Err = binding.DecodeRecord(cloudevents.Record{
			Topic: "parcels", Headers: maps.All(headers), Body: []byte(shippedBody),
		})
		if !s.admit(d) && !s.admitForeign(d) {
			t.Fatalf("the message is refused: %v", d.Err)
		}
		return s, d
	}

	if _, d := offer(Ignore); d.Err != nil || !external.IsUndeclared(d.Message.Type) {
		t.Errorf("an unwanted message became %s, %v", d.Message.Type, d.Err)
	}
	_, parked := offer(func(*outbox.Message) bool { return false })
	if !errors.Is(parked.Err, external.ErrUnreadable) {
		t.Errorf("a declined message became %s, %v", parked.Message.Type, parked.Err)
	}

	corrected, want := offer(func(m *outbox.Message) bool {
		m.Type, m.Version = "parcel.shipped", 1
		return m.Attributes["type"] == "Shipped"
	})
	ctx := incoming.WithSubscriber(t.Context(), &corrected.reader)
	got, err := newReader(inbox.Config{}, Config{}).Reread(ctx, parked.Message)
	if err != nil || got.Type != "parcel.shipped" || got.ID != want.Message.ID {
		t.Errorf("the replay read %v, %v, want %v", got, err, want.Message)
	}
}

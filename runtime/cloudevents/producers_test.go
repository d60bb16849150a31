package cloudevents_test

import (
	"encoding/json"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// receiver decodes an event with the data {"a":1}, after overriding attributes by name and value.
type receiver func(pairs ...string) (*outbox.Message, error)

// inEveryMode runs test for each binding and content mode. Each record has a new position.
func inEveryMode(t *testing.T, test func(*testing.T, receiver)) {
	for name, b := range bindings {
		for _, mode := range []string{"binary", "structured"} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				test(t, func(pairs ...string) (*outbox.Message, error) {
					return b.DecodeRecord(producedRecord(b, mode, pairs))
				})
			})
		}
	}
}

// producedRecord encodes like sdk-go: no percent-encoding, and no content type on NATS.
func producedRecord(b cloudevents.Binding, mode string, pairs []string) cloudevents.Record {
	pairs = append([]string{"specversion", "1.0", "type", "x@1", "source", "erp", "id", "17"},
		pairs...)
	body := []byte(`{"a":1}`)
	headers, members := map[string]string{}, map[string]any{"data": json.RawMessage(body)}
	for i := 0; i < len(pairs); i += 2 {
		headers[b.Prefix+pairs[i]], members[pairs[i]] = pairs[i+1], pairs[i+1]
	}
	if mode == "structured" {
		body, _ = json.Marshal(members)
		headers = map[string]string{b.ContentType: cloudevents.MediaTypeJSON}
		delete(headers, "")
	}
	return cloudevents.Record{Headers: maps.All(headers), Body: body, Position: uuid.NewString()}
}

func TestDecodeReadsOtherProducersAttributes(t *testing.T) {
	inEveryMode(t, func(t *testing.T, receive receiver) {
		m, err := receive("time", "2016-12-31t23:59:60z", "partitionkey", "50% off",
			"causationid", "16", "traceparent", traceparent, "tracestate", "a=b")
		if err != nil {
			t.Fatal(err)
		}
		trace := map[string]string{"traceparent": traceparent, "tracestate": "a=b"}
		if m.Key != "50% off" || m.CreatedAt.Year() != 2016 || string(m.Payload) != `{"a":1}` ||
			!maps.Equal(m.Headers, trace) {
			t.Errorf("got %q, %v, %s, %v", m.Key, m.CreatedAt, m.Payload, m.Headers)
		}
	})
}

func TestTraceHeaderOverridesTraceAttribute(t *testing.T) {
	headers := encode(t, nats, order())
	headers["traceparent"], headers["ce-traceparent"] = traceparent, traceparent[:53]+"03"
	m, err := nats.Decode("t", maps.All(headers), nil)
	if err != nil || m.Headers["traceparent"] != traceparent {
		t.Errorf("got %v, or the attribute's traceparent", err)
	}
}

func TestSourceAndIDIdentifyAnEvent(t *testing.T) {
	inEveryMode(t, func(t *testing.T, receive receiver) {
		for _, eventType := range []string{"x@1", "com.carrier.lost"} {
			ids := map[outbox.ID]bool{}
			for _, of := range [][2]string{{"a", "1%"}, {"a", "1%"}, {"a", "2%"}, {"b", "1%"}} {
				m, _ := receive("type", eventType, "source", of[0], "id", of[1])
				ids[m.ID] = true
			}
			if len(ids) != 3 {
				t.Errorf("%s: got %d ids, want 3", eventType, len(ids))
			}
		}
	})
}

func TestForeignEventKeepsAttributesAndData(t *testing.T) {
	inEveryMode(t, func(t *testing.T, receive receiver) {
		m, err := receive("type", "lost", "subject", "parcel/1", "depot", "north")
		data, _ := cloudevents.Data(m)
		if a := m.Attributes; !errors.Is(err, cloudevents.ErrForeign) || a["type"] != "lost" ||
			a["subject"] != "parcel/1" || a["depot"] != "north" || string(data) != `{"a":1}` {
			t.Errorf("got %v, %s, %v", a, data, err)
		}
	})
}

func TestInvalidEventKeepsTypeAndPayload(t *testing.T) {
	inEveryMode(t, func(t *testing.T, receive receiver) {
		m, err := receive("time", "yesterday")
		var invalid *cloudevents.AttributeError
		if !errors.As(err, &invalid) || m.TypeName() != "x@1" || string(m.Payload) != `{"a":1}` {
			t.Errorf("got %v, %s, %v", m, m.Payload, err)
		}
	})
}

func TestReusedPositionGetsANewID(t *testing.T) {
	ids := map[outbox.ID]bool{}
	for _, r := range []cloudevents.Record{
		{}, {}, {Time: time.Unix(1, 0)}, {Key: []byte("a")}, {Body: []byte("a")},
	} {
		r.Headers, r.Position = maps.All(map[string]string{}), "0/0"
		m, _ := kafka.DecodeRecord(r)
		ids[m.ID] = true
	}
	if len(ids) != 4 {
		t.Errorf("got %d ids, want 4", len(ids))
	}
}

// The expected ids come from DecodeForeign of release 573e03c0.
func TestStoredIDsAreStillDerived(t *testing.T) {
	for _, c := range []struct {
		headers    map[string]string
		body, want string
	}{
		{nil, "text", "5b3af1e6-c03e-52c3-a653-0c5ecdbde27a"},
		{nil, string(event(`"type":"lost"`)), "5b3af1e6-c03e-52c3-a653-0c5ecdbde27a"},
		{nil, string(event(`"data":1`)), "5b3af1e6-c03e-52c3-a653-0c5ecdbde27a"},
		{map[string]string{"ce-id": "A", "ce-source": "erp"}, "",
			"058269f8-b42a-55ce-904d-eee3855e92da"},
		{map[string]string{"ce-id": "A", "ce-source": "5%"}, "",
			"bb657267-84b4-5f16-b1e0-e345dc6709be"},
	} {
		m, _ := nats.DecodeRecord(cloudevents.Record{
			Topic: "t", Headers: maps.All(c.headers), Body: []byte(c.body), Position: "S/1",
		})
		if m.ID.String() != c.want && m.FormerID.String() != c.want {
			t.Errorf("%v: got %s and %s", c, m.ID, m.FormerID)
		}
	}
}

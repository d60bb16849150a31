package cloudevents_test

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// recordings holds recordedEvent as the releases have sent it. Brokers keep such messages, so a
// recording never changes. A release has recordings only where its bytes differ from earlier ones.
const recordings = "testdata/released.json"

type recording struct {
	Release  string            `json:"release"` // the first one that sent these bytes
	Binding  string            `json:"binding"`
	Envelope string            `json:"envelope"`
	Headers  map[string]string `json:"headers"`
	Body     string            `json:"body"`
}

var recordedBindings = map[string]cloudevents.Binding{"kafka": kafka, "nats": nats}

var recordedEnvelopes = map[string]outbox.Wire{
	"binary":                  {},
	"binary with a wire type": {Type: "com.acme.OrderPlaced"},
	"structured":              {Envelope: "structured"},
	"plain": {
		Type: "com.acme.OrderPlaced", Envelope: "plain",
		IDHeader: "event-id", TypeHeader: "event-type",
	},
}

func recordedEvent() *outbox.Message {
	return &outbox.Message{
		ID: outbox.ID{1}, Type: "order.placed", Version: 2, Source: "shop/orders", Topic: "orders",
		Key: "Zoë 1", Payload: []byte(`{"n":1}`), ContentType: "application/json",
		Headers: map[string]string{"tenant": "a"}, CreatedAt: time.Unix(1_800_000_000, 123_456_000),
		CausationID: outbox.ID{2}, OnlyFor: "billing", ReplayID: outbox.ID{3},
	}
}

func readRecordings(t *testing.T) (all []recording) {
	data, err := os.ReadFile(recordings)
	if err == nil {
		err = json.Unmarshal(data, &all)
	}
	if err != nil || len(all) == 0 {
		t.Fatalf("got %d recordings and error %v", len(all), err)
	}
	return all
}

func TestMessagesOfEveryReleaseDecode(t *testing.T) {
	for _, r := range readRecordings(t) {
		t.Run(r.Release+"/"+r.Binding+"/"+r.Envelope, func(t *testing.T) {
			got, err := recordedBindings[r.Binding].
				Decode("orders", maps.All(r.Headers), []byte(r.Body))
			if err != nil {
				t.Fatal(err)
			}
			got.Attributes = nil // They repeat the wire type.
			if diff := cmp.Diff(recordedEvent(), got, byFields); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// This test makes a change of the format add its recording, which later releases must then decode.
func TestTodaysMessagesAreRecorded(t *testing.T) {
	all := readRecordings(t)
	for bindingName, binding := range recordedBindings {
		for envelope, wire := range recordedEnvelopes {
			m, headers := recordedEvent(), map[string]string{}
			m.Wire = wire
			body, err := binding.EncodeMessage(m, func(name, v string) { headers[name] = v })
			if err != nil {
				t.Fatal(err)
			}

			today := recording{"NEXT RELEASE", bindingName, envelope, headers, string(body)}
			if !slices.ContainsFunc(all, today.hasBytesOf) {
				text, _ := json.MarshalIndent(today, "  ", "  ")
				t.Errorf("the format has changed; add this to %s:\n%s", recordings, text)
			}
		}
	}
}

func (r recording) hasBytesOf(other recording) bool {
	return r.Binding == other.Binding && r.Body == other.Body &&
		maps.Equal(r.Headers, other.Headers)
}

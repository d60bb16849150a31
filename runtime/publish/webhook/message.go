package outboxwebhook

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// The response headers by which a Receiver tells a Publisher more than the status can.
const (
	headerWait     = "Outbox-Wait" // the reason for a 429 that concerns only one event
	headerMaxBytes = "Outbox-Max-Bytes"
	// headerUnknownVersion is set if a consumer does not know the event's version, and the status
	// describes another consumer.
	headerUnknownVersion = "Outbox-Unknown-Version"

	waitUnknownVersion = "unknown-version"
	waitBlocked        = "blocked"
	waitPaused         = "paused"
	waitSnoozed        = "snoozed"
	waitServerFault    = "server-fault"
	waitOtherReplica   = "missing-consumer"
)

var binding = cloudevents.Binding{Prefix: "ce-", ContentType: "Content-Type"}

// extensions are CloudEvents attributes. The signature does not cover HTTP headers or the URL, so
// the event's topic and headers travel in the body.
type extensions struct {
	Topic       string `json:"outboxtopic"`
	Headers     string `json:"outboxheaders,omitempty"` // a JSON object
	Traceparent string `json:"traceparent,omitempty"`
	Tracestate  string `json:"tracestate,omitempty"`
}

// webhookID hashes the message id, because dots separate the signed parts of a request.
func webhookID(m *outbox.Message) string {
	sum := sha256.Sum256([]byte(cloudevents.MessageID(m)))
	return fmt.Sprintf("msg_%x", sum[:16])
}

func encode(m *outbox.Message) ([]byte, error) {
	event, err := cloudevents.EncodeJSON(m)
	if err != nil {
		return nil, err
	}
	x := extensions{
		Topic:       m.Topic,
		Traceparent: m.Headers[eventstore.HeaderTraceparent], Tracestate: m.Headers["tracestate"],
	}
	if len(m.Headers) > 0 {
		text, _ := json.Marshal(m.Headers) // strings always encode
		x.Headers = string(text)
	}
	more, err := json.Marshal(x)
	event[len(event)-1] = ',' // joins the two objects
	return append(event, more[1:]...), err
}

// decode reads a verified request. It uses only the signed parts.
func decode(h http.Header, body []byte) *subscribe.Delivery {
	var x extensions
	var own map[string]string
	_ = json.Unmarshal(body, &x) // other senders have no extensions
	_ = json.Unmarshal([]byte(x.Headers), &own)
	headers := outbox.AcceptHeaders(own)
	headers[binding.ContentType] = cloudevents.MediaTypeJSON
	m, err := binding.DecodeRecord(cloudevents.Record{
		Topic: x.Topic, Headers: maps.All(headers), Body: body, MessageID: h.Get(headerID),
	})
	m.FormerID = outbox.ID{} // no older receiver exists
	if err != nil && m.Attributes["specversion"] == "" {
		m.ContentType = "" // not an envelope after all
	}
	// A sender cannot tell whether an unanswered request arrived.
	return &subscribe.Delivery{Message: m, Err: err, Topic: x.Topic, Attempt: 1, Redelivered: true}
}

package cloudevents

import (
	"bytes"
	"encoding/json"
	"mime"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// MediaTypeJSON is the content type of a structured event (JSON Event Format, 3).
const MediaTypeJSON = "application/cloudevents+json"

// EncodeJSON returns m's attributes and payload as one JSON object (structured content mode). A
// JSON payload is compacted into the data member; any other goes into data_base64 (JSON Event
// Format, 3.1.1). The event's own headers are not included: the protocol carries them.
func EncodeJSON(m *outbox.Message) ([]byte, error) {
	object := map[string]any{}
	write(m, func(name, value string) { object[name] = value })
	switch {
	case len(m.Payload) == 0:
	case isJSON(m.ContentType) && json.Valid(m.Payload):
		object["data"] = json.RawMessage(m.Payload)
	default:
		object["data_base64"] = m.Payload
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(object)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// DecodeJSON returns the structured event in a body that arrived on topic. Its errors are those of
// Binding.Decode; data and data_base64 count as attributes.
func DecodeJSON(topic string, body []byte) (*outbox.Message, error) {
	e, values := parseEnvelope(body)
	m, err := parsed{values: values, envelope: e}.event(topic)
	if err == nil && len(m.Headers) == 0 {
		m.Headers = nil
	}
	return m, err
}

// Data returns the event data of a message from DecodeForeign: the data in the envelope of a
// structured event, and otherwise the payload itself. The error is an *AttributeError.
func Data(m *outbox.Message) ([]byte, error) {
	if !hasPrefix(m.ContentType, MediaTypeJSON) {
		return m.Payload, nil
	}
	e, values := parseEnvelope(m.Payload)
	if e == nil {
		return nil, &AttributeError{"data", "is not in a JSON object"}
	}
	return e.data(values[contentType])
}

// envelope holds the members of a structured event.
type envelope map[string]json.RawMessage

// parseEnvelope returns the members and attributes in body, or nil if it is not a JSON object. A
// null member is absent (JSON Event Format, 2.2). Extensions and ids may be numbers or booleans.
func parseEnvelope(body []byte) (e envelope, values map[string]string) {
	if json.Unmarshal(body, &e) != nil {
		return nil, nil
	}
	values = map[string]string{}
	for name, raw := range e {
		var text string
		switch {
		case name == "data", name == "data_base64", string(raw) == "null":
		case json.Unmarshal(raw, &text) == nil:
			values[name] = text
		case name == "id",
			!slices.ContainsFunc(attributes, func(a attribute) bool { return a.name == name }):
			values[name] = string(raw)
		}
	}
	return e, values
}

// data returns the payload (JSON Event Format, 3.1.2).
func (e envelope) data(contentType string) ([]byte, error) {
	if raw, found := e["data_base64"]; found && string(raw) != "null" && string(raw) != `""` {
		var payload []byte
		if json.Unmarshal(raw, &payload) != nil {
			return nil, &AttributeError{"data_base64", "is not Base64"}
		}
		return payload, nil
	}
	raw, found := e["data"]
	if !found || isJSON(contentType) {
		return raw, nil
	}
	var text string
	if json.Unmarshal(raw, &text) != nil {
		return nil, &AttributeError{"data", "is not text"}
	}
	return []byte(text), nil
}

// isJSON reports whether a content type declares JSON. Without one the payload counts as JSON (JSON
// Event Format, 3.1.1).
func isJSON(contentType string) bool {
	mediaType, _, err := mime.ParseMediaType(contentType)
	return contentType == "" || err == nil &&
		(strings.HasSuffix(mediaType, "/json") || strings.HasSuffix(mediaType, "+json"))
}

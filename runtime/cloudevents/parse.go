package cloudevents

import (
	"iter"
	"maps"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// parsed is a received message in either content mode, before its attributes are validated.
type parsed struct {
	values   map[string]string // attributes, by name
	own      map[string]string // headers that belong to neither CloudEvents nor the protocol
	body     []byte
	envelope envelope // nil in binary content mode
}

func (b Binding) parse(headers iter.Seq2[string, string], body []byte) parsed {
	p := parsed{body: body}
	p.values, p.own = b.split(headers, percentDecode)
	if p.unpackPlain() {
		return p
	}
	declared := b.ContentType != "" && hasPrefix(p.values[contentType], MediaTypeJSON)
	if !declared && (b.ContentType != "" || p.values["specversion"] != "") {
		return p
	}
	e, values := parseEnvelope(body)
	if values["specversion"] == "" || values["type"] == "" {
		delete(p.values, "specversion") // a declared envelope is not a binary event's payload
		return p
	}
	p.envelope, p.values = e, values
	return p
}

// event validates p as an event with a type of the form name@version.
func (p parsed) event(topic string) (*outbox.Message, error) {
	m, err := read(p.values)
	if err != nil {
		return nil, err
	}
	if p.envelope != nil { // its content type must not take the room of the event's headers
		p.own = maps.Clone(p.own)
		maps.DeleteFunc(p.own,
			func(name, _ string) bool { return strings.EqualFold(name, "content-type") })
	}
	m.Topic, m.Payload, m.Headers = topic, p.body, p.headers()
	if _, found := p.values[external.TypeAttribute]; found {
		m.Attributes = p.values // for consumers that declare the event as external
	}
	if p.envelope == nil {
		return m, nil
	}
	if m.Payload, err = p.envelope.data(m.ContentType); err != nil {
		return nil, err
	}
	return m, nil
}

// headers returns the event's own headers. Without a valid traceparent among them, it adds the
// attributes of the Distributed Tracing extension.
func (p parsed) headers() map[string]string {
	headers := outbox.ValidHeaders(p.own)
	if headers[eventstore.HeaderTraceparent] != "" || p.values[eventstore.HeaderTraceparent] == "" {
		return headers
	}
	for _, name := range []string{eventstore.HeaderTraceparent, "tracestate"} {
		if value := p.values[name]; value != "" {
			headers[name] = value
		}
	}
	return outbox.ValidHeaders(headers)
}

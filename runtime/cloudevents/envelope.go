package cloudevents

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// These let our own subscribers read a message in any wire format, even of an event or version
// that is newer than their catalogue.
const (
	// typeAttribute holds name@version=TYPE if the event has a wire type.
	typeAttribute = external.TypeAttribute
	// plainHeader holds the attributes of a plain message, encoded like a URL query.
	plainHeader = "outboxgen-event"
)

// EncodeMessage is like Encode, but uses the envelope of m.Wire and returns the message's body,
// which may be m.Payload.
func (b Binding) EncodeMessage(m *outbox.Message, set func(name, value string)) ([]byte, error) {
	if m.Wire.Envelope != "structured" {
		return m.Payload, b.Encode(m, set)
	}
	if err := b.encodeOwn(m, set); err != nil {
		return nil, err
	}
	set(cmp.Or(b.ContentType, "Content-Type"), MediaTypeJSON)
	return EncodeJSON(m)
}

func (b Binding) encodePlain(m *outbox.Message, set func(name, value string)) {
	set(m.Wire.IDHeader, m.ID.String())
	set(m.Wire.TypeHeader, cmp.Or(m.Wire.Type, m.TypeName()))
	if b.ContentType != "" && m.ContentType != "" {
		set(b.ContentType, m.ContentType)
	}
	packed := url.Values{}
	write(m, packed.Set)
	packed.Set("headers", m.Wire.IDHeader+" "+m.Wire.TypeHeader)
	set(plainHeader, packed.Encode())
}

// unpackPlain reads the attributes of a plain message. It ignores them unless the id and type
// headers agree, since other services may copy the header to messages of their own.
func (p *parsed) unpackPlain() bool {
	text, found := p.own[plainHeader]
	if !found {
		return false
	}
	delete(p.own, plainHeader)
	packed, _ := url.ParseQuery(text)
	id, kind, _ := strings.Cut(packed.Get("headers"), " ")
	if p.values["specversion"] != "" || hasPrefix(p.values[contentType], MediaTypeJSON) ||
		id == "" || p.own[id] != packed.Get("id") || p.own[kind] != packed.Get("type") {
		return false
	}
	p.values[external.Header(id)], p.values[external.Header(kind)] = p.own[id], p.own[kind]
	p.values[typeAttribute] = ""
	delete(p.own, id)
	delete(p.own, kind)
	for name := range packed {
		p.values[name] = packed.Get(name)
	}
	return true
}

// catalogueType returns the type attribute, or the name@version that stands for it. The extension
// repeats the type, so that it has no effect when it is copied to an event of another type.
func catalogueType(values map[string]string) string {
	if name, wire, ok := strings.Cut(values[typeAttribute], "="); ok && wire == values["type"] {
		return name
	}
	return values["type"]
}

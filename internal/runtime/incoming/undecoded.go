package incoming

import (
	"errors"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errUndecoded = errors.New("the body is not decoded yet")

// decoderOf returns the decoder of a message's topic, or nil. A message that names none of the
// consumer's topics still needs a decoder if its type is that of a plain Protobuf event.
func (r *Reader) decoderOf(m *outbox.Message) Decoder {
	if decode := r.Decoders[m.Topic]; decode != nil || !r.hasPlainEvents {
		return decode
	}
	if _, known := r.formatsFor(m); known {
		return nil
	}
	name := append(r.possibleEvents(m), m.TypeName())[0]
	for _, t := range r.types {
		if t.Schema.Framing == external.NoFraming && t.String() == name {
			return r.Decoders[t.Topic]
		}
	}
	return nil
}

// possibleEvents returns the events that Identify may find in a message whose body is not decoded
// yet. A plain Protobuf body does not name its record, so the decoder needs them. The result is
// empty if no format claims the message, which may then be an outbox event.
func (r *Reader) possibleEvents(m *outbox.Message) (events []string) {
	_, named := m.Attributes[external.TypeAttribute]
	foreign := m.Type == ""
	if !r.hasPlainEvents || !foreign && !named {
		return nil
	}
	all, known := r.formatsFor(m)
	f, _ := r.choose(places{Message: m, failure: errUndecoded}, all, known, foreign)
	for _, other := range all {
		isChosen := f != nil && f.Event == other.Event
		// On a former topic, the formats are those of all topics, and may have other records.
		mayFollow := hasTypeInBody(other) && (known || f == nil)
		if (isChosen || mayFollow) && (foreign || other.External) {
			events = append(events, other.Event)
		}
	}
	return events
}

func hasTypeInBody(f Format) bool {
	return slices.ContainsFunc(f.Type,
		func(place string) bool { return strings.HasPrefix(place, "body.") })
}

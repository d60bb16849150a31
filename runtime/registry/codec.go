package outboxregistry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Codec converts between the JSON of payloads and messages. It keeps the schemas that it has used,
// and is safe for concurrent use.
type Codec struct {
	client    *sr.Client
	env       transport.Env
	events    []event // those that have a registry's framing
	plain     *plainCodec
	schemas   cache[schemaID, *registered]
	numbered  cache[versionKey, sr.SubjectSchema]
	histories cache[writerKey, []*writer]
	missing   missingIDs
	readers   cache[readerKey, *reader]
	rebuilds  cache[readerKey, *reader] // of provisional readers
	writers   cache[writerKey, *writer]
}

var _ transport.Codec = (*Codec)(nil)

// event is an event of the catalogue that has a codec.
type event struct {
	outbox.EventType
	payload *shape.Payload
}

// New returns a codec for the events that the generated PayloadTypes function returns. It does not
// connect yet. The client may be nil if every topic with a codec has framing: none.
func New(client *sr.Client, types []outbox.PayloadType) *Codec {
	c := &Codec{client: client}
	var plain []event
	for _, t := range types {
		if t.Schema.Codec == "" {
			continue
		}
		p, err := shape.Parse(t.Shape)
		if err != nil {
			c.env.Errorf("%s: %w; run outboxgen generate", t, err)
		}
		if e := (event{t.EventType, p}); t.Schema.Framing == external.NoFraming {
			plain = append(plain, e)
		} else {
			c.events = append(c.events, e)
		}
	}
	c.plain = newPlainCodec(plain)
	return c
}

// isPlainOnly reports whether the service has codecs, but none that needs a registry.
func (c *Codec) isPlainOnly() bool { return len(c.events) == 0 && len(c.plain.topics) > 0 }

// Variables implements transport.Codec.
func (c *Codec) Variables() []string { return c.env.Names() }

// A message starts with a zero byte and the schema's id.
const headerSize = 5

var formats = map[string]struct {
	kind        sr.SchemaType
	contentType string
}{
	"avro":        {sr.TypeAvro, "application/avro"},
	"protobuf":    {sr.TypeProtobuf, "application/protobuf"},
	"json_schema": {sr.TypeJSON, "application/octet-stream"}, // the header is not JSON
}

// Encode returns the body and content type of a message whose Schema is set. Its errors wrap
//
//   - outbox.ErrUnreachable if the registry is unavailable or refuses the credentials;
//   - outbox.ErrHeld if no registered schema fits the event's type or, without framing, if only
//     another release has the event or one of its members;
//   - outbox.ErrPermanent if this payload cannot be encoded without loss.
func (c *Codec) Encode(
	ctx context.Context, m *outbox.Message,
) (body []byte, contentType string, err error) {
	if m.Schema.Framing == "" {
		body, err = c.encodeFramed(ctx, m)
	} else {
		body, err = c.plain.encode(m)
	}
	if err != nil {
		return nil, "", fmt.Errorf("outboxregistry: encode %s: %w", m.TypeName(), err)
	}
	return body, formats[m.Schema.Codec].contentType, nil
}

func (c *Codec) encodeFramed(ctx context.Context, m *outbox.Message) (body []byte, _ error) {
	key := writerKey{m.Schema, m.Type, int(m.Version)}
	w, err := c.writer(ctx, key, forever)
	if err == nil {
		body, err = w.encode(m.Payload)
	}
	if errors.Is(err, outbox.ErrPermanent) {
		return c.encodeWithOther(ctx, key, w, m.Payload, err)
	}
	return body, err
}

// Decode returns a message's body as JSON, using the schema that wrote it. It returns a body that
// is already JSON unchanged, since a topic may have older messages. For another system's message,
// it sets the attribute record to the full name of the record, or to a JSON Schema's title.
//
// Without framing, the message's type selects the record, and only the content type can declare
// that the body is JSON.
//
// Its errors wrap outbox.ErrUnreachable as for Encode, or else outbox.ErrPermanent.
func (c *Codec) Decode(ctx context.Context, m *outbox.Message) (payload []byte, err error) {
	switch {
	case len(c.plain.topics) > 0 && c.plain.claims(m):
		payload, err = c.plain.decode(ctx, m)
	case c.isPlainOnly(): // the message is on a former topic of JSON events
		payload = m.Payload
	default:
		payload, err = c.decodeFramed(ctx, m)
	}
	if err != nil && !isOutage(err) {
		err = outbox.Permanent(scrub.Safe(err))
	}
	return payload, err
}

func (c *Codec) decodeFramed(ctx context.Context, m *outbox.Message) ([]byte, error) {
	header := framingHeader(m)
	payload, err := c.decode(ctx, m, header)
	// A program that forwards messages can copy the header of an earlier message.
	standsAlone := len(m.Payload) > 0 && (m.Payload[0] == 0 || m.Payload[0] == '{')
	if header != "" && err != nil && !isOutage(err) && standsAlone {
		if other, failure := c.decode(ctx, m, ""); failure == nil || isOutage(failure) {
			payload, err = other, failure
		}
	}
	return payload, err
}

// decode returns the JSON of a message whose framing is in a header, or in the body for "".
func (c *Codec) decode(ctx context.Context, m *outbox.Message, header string) ([]byte, error) {
	body := m.Payload
	switch {
	case header != "":
		if err := convert.CheckSize(body); err != nil {
			return nil, err
		}
		body = append([]byte(header), body...)
	case len(body) > 0 && body[0] == 0:
	case json.Valid(body):
		return body, nil
	default:
		return nil, errors.New("it is not JSON, and has no schema id")
	}
	id, body, err := unframe(body)
	if err != nil {
		return nil, err
	}
	r, err := c.reader(ctx, id, m)
	if err != nil {
		return nil, err
	}
	payload, err := r.read(m, body)
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", id, err)
	}
	return payload, nil
}

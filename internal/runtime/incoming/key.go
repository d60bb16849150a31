package incoming

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// needsFramedKey reports whether the consumer handles a tombstone whose key appears to name a
// registered schema.
func (r *Reader) needsFramedKey(m *outbox.Message) bool {
	const header, framing = "__key_schema_id", 5
	all, _ := r.formatsFor(m)
	isDeletion := func(f Format) bool { return slices.Contains(f.Type, external.Tombstone) }
	return slices.ContainsFunc(all, isDeletion) && (len(m.Key) > framing && m.Key[0] == 0 ||
		m.Headers[header] != "" || m.Attributes[external.Header(header)] != "")
}

// decodeKey returns a tombstone whose body is its decoded key. The key itself is kept, because it
// orders the tombstone after the other messages. A key that cannot be decoded is not a failure,
// since a plain binary key can start with a zero too.
func (r *Reader) decodeKey(ctx context.Context, m *outbox.Message) (*outbox.Message, error) {
	key, decoded := *m, *m
	key.Payload, key.Attributes = []byte(m.Key), maps.Clone(m.Attributes)
	switch body, err := callDecoder(ctx, r.decoderOf(m), &key); {
	case err == nil:
		decoded.Payload = body
	case errors.Is(err, outbox.ErrUnreachable):
		err = withoutBody(ctx, &key, err)
		return m, fmt.Errorf("%w: topic %s: %v", ErrUnavailable, m.Topic, err)
	}
	decoded.Received = &received.Original{Message: *m, Decoded: true}
	return &decoded, nil
}

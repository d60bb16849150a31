package outboxregistry

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// schemaID identifies a schema by either its number or its GUID.
type schemaID struct {
	number int
	guid   string
}

func (id schemaID) String() string { return cmp.Or(id.guid, fmt.Sprint(id.number)) }

// framingHeader returns the bytes that a producer has put in a header instead of before the body,
// or "". The body that a tombstone passes to a decoder is its key.
func framingHeader(m *outbox.Message) string {
	name := "__value_schema_id"
	if m.Attributes[external.Tombstone] != "" {
		name = "__key_schema_id"
	}
	kept, _ := hex.DecodeString(m.Headers[external.SchemaID])
	return cmp.Or(m.Headers[name], m.Attributes[external.Header(name)], string(kept))
}

// unframe returns the id of a message's schema, and the bytes that follow the id.
func unframe(framed []byte) (id schemaID, body []byte, err error) {
	id.number, id.guid, body, err = new(sr.ConfluentHeader).DecodeIDOrGUID(framed)
	switch {
	case err != nil:
		err = errors.New("the message ends within its schema id, or the id has an unknown form")
	case id.guid == "" && (id.number <= 0 || id.number > math.MaxInt32):
		err = fmt.Errorf("%s is not a schema id", id)
	}
	return id, body, err
}

func (id schemaID) fetch(ctx context.Context, client *sr.Client) (sr.Schema, error) {
	if id.guid == "" {
		return client.SchemaByID(ctx, id.number)
	}
	found, err := client.SchemaByGUID(ctx, id.guid)
	return found.Schema, err
}

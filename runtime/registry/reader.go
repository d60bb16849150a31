package outboxregistry

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
)

// readerKey identifies a schema and the events that a message can be.
type readerKey struct {
	id    schemaID
	event int    // an index in Codec.events, or -1 if the message does not name one
	topic string // without an event; empty if the catalogue does not have it
	isKey bool   // the body is the key of a tombstone
}

// reader decodes the messages of one schema. Its maps are keyed by the schema's record names.
type reader struct {
	convert.Schema
	// aliases holds the catalogue's names of the records that are known to be renamed, and
	// formerNames holds the catalogue's names of those that only appear to be.
	aliases     map[string]string
	formerNames map[string][]string
	packings    map[string][]*convert.Packing
	// rebuildAt is nil unless the reader is provisional, which means that it was built without a
	// part of its subject's history and may therefore miss a renamed field.
	rebuildAt atomic.Pointer[time.Time]
}

const (
	provisionalAge = maxLag          // after which a provisional reader is built again
	rebuildWait    = 2 * time.Second // that one message waits for the new reader
)

func (r *reader) markProvisional() {
	at := time.Now().Add(provisionalAge)
	r.rebuildAt.Store(&at)
}

// claimRebuild reports whether the caller should build the reader again. Only one caller in each
// provisionalAge is chosen, so that a registry that does not answer delays few messages.
func (r *reader) claimRebuild() bool {
	at := r.rebuildAt.Load()
	if at == nil || time.Now().Before(*at) {
		return false
	}
	next := time.Now().Add(provisionalAge)
	return r.rebuildAt.CompareAndSwap(at, &next)
}

// reader returns the schema with an id, adapted to the events that m can be.
func (c *Codec) reader(ctx context.Context, id schemaID, m *outbox.Message) (*reader, error) {
	schema, err := c.schema(ctx, id)
	if errors.Is(err, errNotRegistered) && c.missing.mayAppear(id, time.Now()) {
		return nil, outbox.Unreachable(err)
	}
	if err != nil {
		return nil, err
	}
	key := readerKey{id: id, event: slices.IndexFunc(c.events, func(e event) bool {
		return e.Name == m.Type && e.Version == int(m.Version)
	})}
	key.isKey = m.Attributes[external.Tombstone] != ""
	isOnTopic := func(e event) bool { return e.Topic == m.Topic }
	if key.event < 0 && slices.ContainsFunc(c.events, isOnTopic) {
		key.topic = m.Topic
	}
	r, err := c.readers.get(ctx, key, forever, func(ctx context.Context) (*reader, error) {
		return c.resolve(ctx, key, schema)
	})
	if err != nil || !r.claimRebuild() {
		return r, err
	}
	return cmp.Or(c.rebuild(ctx, key, schema), r), nil
}

// rebuild replaces a provisional reader. It returns nil if the registry fails or is slow, because
// known schemas must keep working during an outage.
func (c *Codec) rebuild(ctx context.Context, key readerKey, schema *registered) *reader {
	ctx, cancel := context.WithTimeout(ctx, rebuildWait)
	defer cancel()
	r, _ := c.rebuilds.get(ctx, key, 0, func(ctx context.Context) (*reader, error) {
		r, err := c.resolve(ctx, key, schema)
		if err == nil {
			c.readers.put(key, r)
		}
		return r, err
	})
	return r
}

// covers reports whether the messages can be the event at an index.
func (key readerKey) covers(i int, e event) bool {
	if e.payload.Definition != "" && e.payload.DefinesKey != key.isKey {
		return false
	}
	return i == key.event || key.event < 0 && (key.topic == "" || key.topic == e.Topic)
}

// read returns the JSON of a body, and notes the body's record among the attributes of m.
func (r *reader) read(m *outbox.Message, body []byte) ([]byte, error) {
	payload, record, err := r.Decode(body)
	if err != nil {
		return nil, err
	}
	for _, p := range r.packings[record] {
		payload, err = p.Unpack(payload)
		if err != nil {
			return nil, err
		}
	}
	if m.Attributes == nil && m.Type == "" {
		m.Attributes = map[string]string{}
	}
	if m.Attributes != nil {
		m.Attributes["record"] = cmp.Or(r.aliases[record], record)
	}
	delete(m.Attributes, external.FormerRecords) // a replay has those of the first attempt
	external.Set(m.Attributes, external.FormerRecords, strings.Join(r.formerNames[record], " "))
	return payload, nil
}

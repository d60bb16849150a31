package incoming

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// convert returns the event, with as many of its parts as could be found.
func (r *Reader) convert(p places, f *Format, o *received.Original) (*outbox.Message, error) {
	m := *p.Message
	m.Attributes = maps.Clone(m.Attributes)
	delete(m.Attributes, external.TypeAttribute)
	name, version, _ := eventstore.ParseTypeName(f.Event)
	m.Type, m.Version = name, int32(version)
	if !f.isTyped() && isTombstone(&m) {
		p = placesOf(keyAsBody(m), nil)
	}
	idErr := setID(&m, p, f, o)
	key, keyErr := p.texts("key", f.Key)
	if f.OptionalKey && errors.Is(keyErr, errMissing) {
		key, keyErr = nil, nil
	}
	m.Key = cmp.Or(strings.Join(key, "."), m.Attributes["partitionkey"], m.Key)
	if err := cmp.Or(r.setPayload(&m, p, f), idErr, keyErr); err != nil {
		return &m, unreadable(err)
	}
	return &m, nil
}

// keyAsBody returns a tombstone whose body is its key, if that is a JSON object, or else empty.
func keyAsBody(m outbox.Message) *outbox.Message {
	if len(m.Payload) == 0 { // otherwise decodeKey has put the key there
		m.Payload = []byte(m.Key)
	}
	m.Payload, m.ContentType = bare(m.Payload), ""
	if !isObject(m.Payload) {
		m.Payload = []byte("{}")
	}
	return &m
}

func (r *Reader) setPayload(m *outbox.Message, p places, f *Format) error {
	payload, err := p.json(cmp.Or(f.Payload, "body"))
	if err == nil && !json.Valid(payload) {
		err = errors.New("body is not JSON")
	}
	if err != nil {
		return err
	}
	// An event may declare that its payload is a string.
	accepts := func(t outbox.PayloadType) bool {
		return t.Name == m.Type && t.Version == int(m.Version) && t.Check(payload) == nil
	}
	if inner := embedded(payload); len(inner) != len(payload) &&
		!slices.ContainsFunc(r.types, accepts) {
		payload = inner
	}
	m.Payload, m.ContentType = payload, eventstore.ContentType
	return nil
}

// setID gives m the id that its format declares. Inboxes store these ids, so a change must keep the
// earlier one as the former id.
func setID(m *outbox.Message, p places, f *Format, o *received.Original) error {
	values, err := p.texts("id", f.ID)
	switch {
	case err != nil: // a CloudEvents id could be that of another parked message
		m.ID, m.FormerID = brokerID(m), outbox.ID{}
	case len(f.ID) == 0:
		if id := brokerID(m); id != m.ID {
			m.ID, m.FormerID, o.SharedID = id, m.ID, true
		}
	case !slices.Equal(f.ID, []string{"attribute.id"}):
		// An id such as an order's may recur in other events, so the event's name is its scope.
		m.ID, m.FormerID = outbox.DerivedID("", m.Type, values...), outbox.ID{}
		id, err := uuid.Parse(values[0])
		switch {
		case err != nil, id == uuid.Nil, len(f.ID) > 1, !strings.HasPrefix(f.ID[0], "header."):
		case f.External:
			m.ID, m.FormerID, o.SharedID = outbox.DerivedID("", m.Type, id.String()), id, true
		default: // an outbox may send the same event under this id
			m.ID = id
		}
	}
	return err
}

// HasBrokerID reports whether the id of an identified message is the broker's.
func HasBrokerID(m *outbox.Message) bool {
	o := OriginalOf(m)
	return o != nil && m.ID == brokerID(&o.Message) &&
		(m.Attributes["id"] == "" || m.ID.String() == m.Attributes[external.BrokerID])
}

// brokerID returns the id that m has without its CloudEvents id.
func brokerID(m *outbox.Message) outbox.ID {
	if id, err := uuid.Parse(m.Attributes[external.BrokerID]); err == nil {
		return id
	}
	return m.ID
}

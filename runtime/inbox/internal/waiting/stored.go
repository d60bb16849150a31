package waiting

import (
	"encoding/json"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/incoming"
	"github.com/outboxgen/outboxgen/runtime/internal/received"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// asStored returns d in a form that every database accepts.
func asStored(d DeadMessage) DeadMessage {
	d.Message = storable(d.Message, d.Blocking)
	return d
}

// asDelivered is the inverse of asStored.
func asDelivered(d DeadMessage) DeadMessage {
	d.Message = received.Delivered(d.Message)
	return d
}

// storable returns m in a form that every database accepts. A message that blocks its key may be
// delivered from the database, so it also keeps the fields that have no column.
func storable(m outbox.Message, isBlocking bool) outbox.Message {
	o := received.Replaced{Seconds: m.CreatedAt.Unix(), Nanos: int64(m.CreatedAt.Nanosecond())}
	o.Received = incoming.StoredOriginal(&m)
	key := received.StoredKey(m.Key)
	fits := key == m.Key && o.Received == nil
	clean := func(s string) string {
		text := storage.Text(s)
		fits = fits && text == s
		return text
	}
	for n, text := range received.Columns(&m) {
		o.Texts[n], *text = []byte(*text), clean(*text)
	}
	headers := map[string]string{}
	for name, value := range m.Headers {
		o.Headers = append(o.Headers, [2][]byte{[]byte(name), []byte(value)})
		headers[clean(name)] = clean(value)
		fits = fits && name != received.OriginalHeader // a producer's must not be trusted
	}
	if year := m.CreatedAt.UTC().Year(); year < 1 || year > 9999 {
		m.CreatedAt, fits = time.Time{}, false
	}
	if isBlocking && (m.OnlyFor != "" || HasFormerID(&m) || m.Attributes != nil) {
		o.OnlyFor, o.FormerID, o.Attributes, fits = m.OnlyFor, m.FormerID, m.Attributes, false
	}
	if !fits {
		encoded, _ := json.Marshal(o) // these types cannot fail
		headers[received.OriginalHeader] = string(encoded)
		m.Key, m.Headers = key, headers
	}
	return m
}

// HasFormerID reports whether an earlier release may have recorded m under another id.
func HasFormerID(m *outbox.Message) bool {
	return m.FormerID != (outbox.ID{}) && m.RecordID() == m.ID
}

package outboxkafka

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// binding is the Kafka Protocol Binding for CloudEvents 1.0.
var binding = cloudevents.Binding{Prefix: "ce_", ContentType: "content-type"}

// recordOf returns m as it is published. It shares no memory with m, since the client may hold the
// record longer than Publish lasts.
func recordOf(m *outbox.Message) (*kgo.Record, error) {
	r := &kgo.Record{
		Topic:   m.Topic,
		Headers: make([]kgo.RecordHeader, 0, len(m.Headers)+8),
	}
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	body, err := binding.EncodeMessage(m, func(name, value string) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	})
	r.Value = append([]byte{}, body...) // never nil, which would be a tombstone
	return r, err
}

// eventOf is the inverse of recordOf, and also reads other producers' records, which may have only
// a record key. The event shares no memory with the record, as that would retain its whole batch.
func eventOf(r *kgo.Record) (*outbox.Message, error) {
	m, err := binding.DecodeRecord(cloudevents.Record{
		Topic: r.Topic, Headers: headers(r), Key: r.Key, Body: bytes.Clone(r.Value),
		Position: fmt.Sprint(r.Partition, "/", r.Offset), Time: r.Timestamp,
	})
	if m.Key == "" || errors.Is(err, cloudevents.ErrForeign) {
		m.Key = string(r.Key)
	}
	if r.Value == nil {
		external.Set(m.Attributes, external.Tombstone, "true")
	}
	delete(m.Headers, external.SchemaID) // a forwarded one describes another message
	for _, h := range r.Headers {
		// Other systems' messages keep binary headers among their attributes.
		if h.Key == "__value_schema_id" && err == nil && len(h.Value) <= maxSchemaID {
			m.Headers[external.SchemaID] = hex.EncodeToString(h.Value)
		}
	}
	return m, err
}

// maxSchemaID leaves room for a schema's GUID and the indexes of a deeply nested Protobuf message.
const maxSchemaID = 128

// headers treats a header with a null value as absent.
func headers(r *kgo.Record) iter.Seq2[string, string] {
	all := plainHeaders(r)
	return func(yield func(name, value string) bool) {
		for _, h := range all {
			if h.Value != nil && !yield(h.Key, string(h.Value)) {
				return
			}
		}
	}
}

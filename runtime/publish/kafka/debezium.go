package outboxkafka

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The headers that the generated Debezium connector adds to the CloudEvents attributes.
const (
	headerID      = "id"
	headerSeq     = "outbox_seq"
	headerXID     = "outbox_xid"
	headerHeaders = "outbox_headers" // the event's own headers, as a JSON object
)

func header(r *kgo.Record, name string) []byte {
	for _, h := range r.Headers {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

// sightingOf returns the outbox row from which Debezium made r, or false for any other record.
func sightingOf(r *kgo.Record) (s eventstore.Sighting, ok bool) {
	id := header(r, headerID)
	if id == nil || !bytes.Equal(id, header(r, "ce_id")) || s.ID.UnmarshalText(id) != nil {
		return s, false
	}
	seq, seqErr := strconv.ParseUint(string(header(r, headerSeq)), 10, 63)
	xid, xidErr := strconv.ParseUint(string(header(r, headerXID)), 10, 63)
	s.Seq, s.Transaction = int64(seq), int64(xid)
	return s, seqErr == nil && xidErr == nil
}

// plainHeaders returns the headers of r, converting Debezium's to those that a relay would send.
func plainHeaders(r *kgo.Record) []kgo.RecordHeader {
	if _, ok := sightingOf(r); !ok {
		return r.Headers
	}
	plain := slices.DeleteFunc(slices.Clone(r.Headers), func(h kgo.RecordHeader) bool {
		return slices.Contains([]string{headerID, headerSeq, headerXID, headerHeaders}, h.Key)
	})
	var own map[string]string
	_ = json.Unmarshal(header(r, headerHeaders), &own) // absent if the event has none
	for name, value := range outbox.AcceptHeaders(own) {
		plain = append(plain, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return plain
}

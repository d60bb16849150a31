package outboxredis

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// CloudEvents has no binding for Redis. Fields can hold any bytes, so nothing is escaped.
var binding = cloudevents.Binding{Prefix: "ce-"}

const (
	bodyField = "payload"
	// These are the other two fields of Watermill's entries.
	watermillID, watermillHeaders = "_watermill_message_uuid", "metadata"
)

// encode returns the names and values of an entry's fields, and the size of its body. The fields
// share no memory with the event, because a blocked write can outlast a publish.
func encode(m *outbox.Message) (fields []any, size int, err error) {
	headers := make(map[string]string, len(m.Headers)+8)
	body, err := binding.EncodeMessage(m, func(name, value string) { headers[name] = value })
	if id, isForWatermill := headers[watermillID]; isForWatermill && err == nil {
		delete(headers, watermillID)
		var packed []byte
		packed, err = msgpack.Marshal(headers)
		headers = map[string]string{watermillID: id, watermillHeaders: string(packed)}
	}

	// Redis stores the names only once for consecutive entries that have them in the same order.
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		fields = append(fields, name, headers[name])
	}
	return append(fields, bodyField, string(body)), len(body), err
}

// decode reads any producer's entry. Its results are those of cloudevents.Binding.DecodeRecord.
func decode(topic, id string, fields []any) (*outbox.Message, error) {
	r := cloudevents.Record{Topic: topic, Position: id}
	headers := make(map[string]string, len(fields)/2)
	for pair := range slices.Chunk(fields, 2) {
		name, value := pair[0].(string), pair[1].(string)
		if name != bodyField {
			headers[name] = value
			continue
		}
		if r.Body != nil { // the earlier field was a header of the same name
			headers[name] = string(r.Body)
		}
		r.Body = []byte(value)
	}

	// Metadata that cannot be read stays a header, so that a parked message keeps it.
	if messageID, isFromWatermill := headers[watermillID]; isFromWatermill {
		r.MessageID = messageID
		if unpacked, err := unpack(headers[watermillHeaders]); err == nil {
			delete(headers, watermillHeaders)
			maps.Copy(headers, unpacked)
		}
	}

	// The order decides between names that differ only in case, so it must be the same each time.
	r.Headers = func(yield func(name, value string) bool) {
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			if !yield(name, headers[name]) {
				return
			}
		}
	}
	m, err := binding.DecodeRecord(r)
	m.FormerID = outbox.ID{} // no release derived other ids on this broker
	return m, err
}

// unpack reads a MessagePack map of strings. It does not use msgpack.Unmarshal, which allocates
// memory for the number of elements that the map claims to have.
func unpack(packed string) (map[string]string, error) {
	if packed == "" {
		return nil, nil
	}
	headers := map[string]string{}
	decoder := msgpack.NewDecoder(strings.NewReader(packed))
	n, err := decoder.DecodeMapLen()
	for ; n > 0 && err == nil; n-- {
		var name string
		if name, err = decoder.DecodeString(); err == nil {
			headers[name], err = decoder.DecodeString()
		}
	}
	return headers, err
}

// timeOf returns when the server added an entry. A producer can also choose the ids, for example
// by counting, so the result is zero if the id is not a time since Redis has had streams.
func timeOf(id string) time.Time {
	text, _, _ := strings.Cut(id, "-")
	milliseconds, _ := strconv.ParseInt(text, 10, 64) // an overflow gives the largest number
	if added := time.UnixMilli(milliseconds); added.Year() >= 2018 && added.Year() < 2200 {
		return added
	}
	return time.Time{}
}

package relayed

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// A copy is an outbox row that delivers an event to one in-process consumer. It is in the event's
// shard, but has its own id, topic and key. These constants and functions are a stored format.
const (
	copySeparator = " → " // before the consumer, in a copy's topic and key
	maxCopyKey    = 1024  // bytes, as for any key
)

// OriginHeader marks a copy, and holds its Origin as JSON. WithHeader refuses this prefix.
const OriginHeader = "ce-outboxorigin"

// Origin holds the fields that a copy replaces.
type Origin struct {
	ID        uuid.UUID `json:"id"`
	Topic     string    `json:"topic"`
	Key       string    `json:"key"`
	CreatedAt time.Time `json:"time"`
	Checksum  *uint32   `json:"crc,omitzero"`   // of the payload; earlier releases omit it
	IsTimed   bool      `json:"timed,omitzero"` // the event had EnqueuedHeader, as its copies do
}

// NewOrigin returns the origin of an event's copies.
func NewOrigin(m *storage.Message) Origin {
	sum := crc32.ChecksumIEEE(m.Payload)
	return Origin{m.ID, m.Topic, m.Key, m.CreatedAt, &sum, IsTimed(m.Headers)}
}

// OriginOf returns the origin of a row, if the row is a copy.
func OriginOf(row *storage.Message) (o Origin, isCopy bool) {
	err := json.Unmarshal([]byte(row.Headers[OriginHeader]), &o)
	return o, err == nil
}

// IsEditedCopy reports whether a row is a copy whose payload has changed since it was made.
func IsEditedCopy(row *storage.Message) bool {
	o, _ := OriginOf(row)
	return o.Checksum != nil && *o.Checksum != crc32.ChecksumIEEE(row.Payload)
}

// CopyID returns the id of an event's copy.
func CopyID(event uuid.UUID, consumer string) uuid.UUID {
	return uuid.NewSHA1(event, []byte(copySeparator+consumer))
}

// CopyTopic returns the topic of an event's copy.
func CopyTopic(topic, consumer string) string { return topic + copySeparator + consumer }

// CopyConsumer returns the consumer that a topic names, if it is the topic of a copy.
func CopyConsumer(topic string) (consumer string, isCopy bool) {
	_, consumer, isCopy = strings.Cut(topic, copySeparator)
	return consumer, isCopy
}

// CopyKey returns the key of an event's copy.
func CopyKey(key, consumer string) string {
	if key == "" {
		return ""
	}
	suffix := copySeparator + consumer
	if len(key)+len(suffix) > maxCopyKey {
		key = fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	}
	return key + suffix
}

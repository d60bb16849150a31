package relayed

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/google/uuid"
)

// A copy is an outbox row that delivers an event to one in-process consumer. It is in the event's
// shard, but has its own id, topic and key. These constants and functions are a stored format.
const (
	copySeparator = " → " // before the consumer, in a copy's topic and key
	maxCopyKey    = 1024  // bytes, as for any key
)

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

package received

import (
	"crypto/sha256"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// HoldOf returns the id and the key of the hold behind which m waits. Both are stored formats.
// IsByTopic says whether the consumer orders its keys within each topic.
func HoldOf(m *outbox.Message, isByTopic bool) (id storage.ID, key string) {
	if m.Key == "" {
		return m.ID, ""
	}

	key = "\n" + StoredKey(m.Key)
	if isByTopic {
		key = eventstore.Text(m.Topic) + key
	}
	sum := sha256.Sum256([]byte(key))
	return storage.ID(sum[:len(id)]), key
}

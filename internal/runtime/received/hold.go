package received

import (
	"crypto/sha256"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// HoldOf returns the id and the key of the hold behind which m waits. Both are stored formats.
// IsByTopic says whether the consumer orders its keys within each topic.
func HoldOf(m *storage.Message, isByTopic bool) (id storage.ID, key string) {
	if m.Key == "" {
		return m.ID, ""
	}

	key = "\n" + StoredKey(m.Key)
	if isByTopic {
		key = storage.Text(m.Topic) + key
	}
	sum := sha256.Sum256([]byte(key))
	return storage.ID(sum[:len(id)]), key
}

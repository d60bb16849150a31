package relayed

import (
	"strconv"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// EnqueuedHeader holds the time at which a delayed event was enqueued, as 16 digits of Unix
// microseconds by the database's clock. The event's own time is the time at which it is due, so it
// cannot show which of two payloads corrects the other. Generated queries write and read this
// header. Copies always have it, because their rows have the time of copying.
const EnqueuedHeader = "outbox-enqueued-us"

// EnqueuedAt returns the time at which a message was enqueued.
func EnqueuedAt(m *storage.Message) time.Time {
	if us, err := strconv.ParseInt(m.Headers[EnqueuedHeader], 10, 64); err == nil {
		return time.UnixMicro(us)
	}
	return m.CreatedAt
}

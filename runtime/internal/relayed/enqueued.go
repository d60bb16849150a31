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

// Times holds when a message was enqueued and when it was due.
type Times struct{ enqueued, due time.Time }

// TimesOf returns the times of a message.
func TimesOf(m *storage.Message) Times { return Times{EnqueuedAt(m), m.CreatedAt} }

// Overtook reports whether t was enqueued after other, but was due before it. If they share an id,
// t then belongs to a correction, and other to its delayed original. Versions that were enqueued
// together never overtake each other.
func (t Times) Overtook(other Times) bool {
	return t.enqueued.After(other.enqueued) && t.due.Before(other.due)
}

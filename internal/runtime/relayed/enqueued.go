package relayed

import (
	"strconv"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// EnqueuedHeader holds the time at which an event was enqueued, as 16 digits of Unix microseconds
// by the database's clock. An event's own time cannot show which of two payloads corrects the
// other: a delayed event has the time at which it is due, an event on PostgreSQL the time at which
// its transaction began, and a copy the time of copying. Consumers do not know the producer's
// database, so events have the header on every engine. Only an undelayed event with a new id, which
// corrects nothing, does without. Generated queries write and read this header.
const EnqueuedHeader = "outbox-enqueued-us"

// EnqueuedAt returns the time at which a message was enqueued.
func EnqueuedAt(m *storage.Message) time.Time {
	if us, err := strconv.ParseInt(m.Headers[EnqueuedHeader], 10, 64); err == nil {
		return time.UnixMicro(us)
	}
	return m.CreatedAt
}

// IsTimed reports whether a message has EnqueuedHeader.
func IsTimed(m *storage.Message) bool { return m.Headers[EnqueuedHeader] != "" }

// WasDelayed reports whether a message was due after it was enqueued. The queries ensure that for
// every delayed event, even if its time had passed by the database's clock.
func WasDelayed(m *storage.Message) bool {
	return IsTimed(m) && EnqueuedAt(m).Before(m.CreatedAt)
}

// Times holds when a message was enqueued and when it was due.
type Times struct{ enqueued, due time.Time }

// TimesOf returns the times of a message.
func TimesOf(m *storage.Message) Times { return Times{EnqueuedAt(m), m.CreatedAt} }

// Overtook reports whether t was enqueued after other, but was due before it. If they share an id,
// t then belongs to a correction, and other to its original. Versions that were enqueued
// together never overtake each other.
func (t Times) Overtook(other Times) bool {
	return t.enqueued.After(other.enqueued) && t.due.Before(other.due)
}

package relayed

import (
	"strconv"
	"time"
)

// EnqueuedHeader holds the time at which an event was enqueued, as 16 digits of Unix microseconds
// by the database's clock. An event's own time cannot show which of two payloads corrects the
// other: a delayed event has the time at which it is due, an event on PostgreSQL the time at which
// its transaction began, and a copy the time of copying. Consumers do not know the producer's
// database, so events have the header on every engine. Only an undelayed event with a new id, which
// corrects nothing, does without. Generated queries write and read this header.
const EnqueuedHeader = "outbox-enqueued-us"

// EnqueuedAt returns the time at which a message was enqueued.
func EnqueuedAt(headers map[string]string, createdAt time.Time) time.Time {
	if us, err := strconv.ParseInt(headers[EnqueuedHeader], 10, 64); err == nil {
		return time.UnixMicro(us)
	}
	return createdAt
}

// IsTimed reports whether a message has EnqueuedHeader.
func IsTimed(headers map[string]string) bool { return headers[EnqueuedHeader] != "" }

// WasDelayed reports whether a message was due after it was enqueued. The queries ensure that for
// every delayed event, even if its time had passed by the database's clock.
func WasDelayed(headers map[string]string, createdAt time.Time) bool {
	return IsTimed(headers) && EnqueuedAt(headers, createdAt).Before(createdAt)
}

// Times holds when a message was enqueued and when it was due.
type Times struct{ enqueued, due time.Time }

// TimesOf returns the times of a message.
func TimesOf(headers map[string]string, createdAt time.Time) Times {
	return Times{EnqueuedAt(headers, createdAt), createdAt}
}

// Overtook reports whether t was enqueued after other, but was due before it. If they share an id,
// t then belongs to a correction, and other to its original. Versions that were enqueued
// together never overtake each other.
func (t Times) Overtook(other Times) bool {
	return t.enqueued.After(other.enqueued) && t.due.Before(other.due)
}

package eventstore

import (
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// State is a stage in the life of an event.
type State string

// The states of an event.
const (
	StatePending   State = "pending"   // to be published, or to be tried again
	StateDelayed   State = "delayed"   // to be published at a later time
	StateDead      State = "dead"      // a dead letter
	StatePublished State = "published" // kept for the catalogue's retention period
)

// Cleared is the content type of an event whose payload was erased. It is a stored format.
const Cleared = "erased"

// EventStatus is an event and its current state.
type EventStatus struct {
	storage.Message
	storage.Position
	State State
	// At is when a dead letter died, when a delayed event is due, when a published event was
	// published, and when a pending event was enqueued.
	At         time.Time
	Attempts   int32
	Error      string // of the last attempt
	ErrorClass ErrorClass
	Replays    int32 // how many times it was a dead letter and was replayed
	// NextAt is the earliest time of the next attempt, or zero.
	NextAt time.Time
	// Blocking reports whether the event is a dead letter that blocks its key.
	Blocking bool
	// KeyTenant is the Tenant of the event's ordering.Key. It is set only for pending events and
	// blocking dead letters, because no other event holds a key or waits for one.
	KeyTenant string
	// OutboxSeq is the seq that a published event had in the outbox, which gives its place in its
	// key. Only MySQL and SQLite set it, because there Seq counts the events as they are settled.
	OutboxSeq int64
	// Omitted is the size of the payload if the search has left it out, and otherwise 0.
	Omitted int
}

// Order returns the identity of the event's key. Unlike Item.Order, it has the key's text even if
// the event is unordered.
func (e *EventStatus) Order() ordering.Key {
	return ordering.Key{Tenant: e.KeyTenant, Topic: e.Topic, Text: e.Key}
}

// DeadLetter converts the status to a DeadLetter.
func (e *EventStatus) DeadLetter() storage.DeadLetter {
	return storage.DeadLetter{
		Message: e.Message, Position: e.Position, Attempts: e.Attempts, Error: e.Error,
		DiedAt: e.At, Replays: e.Replays, Blocking: e.Blocking,
	}
}

// DeadLetters converts the page's events to dead letters.
func (r FindEventsResult) DeadLetters() []storage.DeadLetter {
	letters := make([]storage.DeadLetter, len(r.Events))
	for i := range r.Events {
		letters[i] = r.Events[i].DeadLetter()
	}
	return letters
}

// FindEventsParams are the parameters of Operator.FindEvents.
type FindEventsParams struct {
	State    State
	Filter   storage.Filter
	After    PageEnd // where the last page ended; the zero value begins at the first event
	Limit    int     // at least 1
	Payloads bool    // whether to include payloads
	// MaxPayload, if it is positive, leaves out the payloads that have more bytes.
	MaxPayload int
}

// PageEnd is the position of the last event of a page.
type PageEnd struct {
	At  time.Time
	Seq int64
}

// FindEventsResult is the result of Operator.FindEvents.
type FindEventsResult struct{ Events []EventStatus }

// End returns the value of FindEventsParams.After for the next page, or after if this page is
// empty.
func (r FindEventsResult) End(after PageEnd) PageEnd {
	if len(r.Events) == 0 {
		return after
	}
	last := &r.Events[len(r.Events)-1]
	return PageEnd{At: last.At, Seq: last.Seq}
}

// CountEventsParams are the parameters of Operator.CountEvents.
type CountEventsParams struct {
	State  State // "" for all
	Filter storage.Filter
	// Limit caps the events counted in each state, taken in FindEvents order. Zero means no limit.
	Limit int
}

// CountEventsResult is the result of Operator.CountEvents.
type CountEventsResult struct{ Counts []EventCount }

// EventCount counts the events of one state, shard, topic and type.
type EventCount struct {
	State   State
	Shard   int32
	Topic   string
	Type    string
	Version int32
	Events  int
	Holding int       // the number that block their key
	Oldest  time.Time // the earliest EventStatus.At
}

// RetryEventsParams identify pending events returned by FindEvents.
type RetryEventsParams struct{ At []storage.Position }

// RetryEventsResult holds the number of events that were made due.
type RetryEventsResult struct{ Retried int }

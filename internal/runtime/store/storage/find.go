package storage

import (
	"encoding/json"
	"strings"
	"time"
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

// Filter selects events. An event has to match every field that is set.
type Filter struct {
	IDs     []ID
	Type    string // such as order.placed
	Version int32
	Topic   string
	Key     string
	Header  Header
	Error   string // a case-sensitive substring of the last error
	// ErrorParts are case-sensitive substrings that the last error has in this order. None may be
	// empty.
	ErrorParts []string
	// Since (inclusive) and Before (exclusive) bound EventStatus.At. They use the database's clock;
	// see InspectResult.Now.
	Since, Before time.Time
}

// Header selects the rows that have a header with exactly this value. The zero value selects all.
type Header struct{ Name, Value string }

// Matches reports whether h selects a row with these headers.
func (h Header) Matches(headers map[string]string) bool {
	return h == Header{} || headers[h.Name] == h.Value
}

// Member returns the text that the header has in a stored JSON object, or "" for the zero value.
func (h Header) Member() string {
	if h == (Header{}) {
		return ""
	}
	object, _ := json.Marshal(map[string]string{h.Name: h.Value}) // cannot fail on strings
	return string(object[1 : len(object)-1])
}

// never is later than any time that a table accepts.
var never = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)

// Times returns Since and Before, replacing a zero Before with a time in the far future.
func (f Filter) Times() (since, before time.Time) {
	if f.Before.IsZero() {
		return f.Since, never
	}
	return f.Since, f.Before
}

// String describes the filter for the audit log. It masks the key and the error, which can be any
// text.
func (f Filter) String() string {
	var words []string
	add := func(name, value string) {
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	ids := make([]string, len(f.IDs))
	for i, id := range f.IDs {
		ids[i] = id.String()
	}
	add("id", strings.Join(ids, ","))
	if f.Version != 0 {
		add("type", TypeName(f.Type, int(f.Version)))
	} else {
		add("type", f.Type)
	}
	add("topic", f.Topic)
	if f.Header != (Header{}) {
		add("header", f.Header.Name+"="+f.Header.Value)
	}
	errorText := f.Error + strings.Join(f.ErrorParts, "")
	for _, term := range [][2]string{{"key", f.Key}, {"error", errorText}} {
		if term[1] != "" {
			add(term[0], "[personal data]")
		}
	}
	if !f.Since.IsZero() {
		add("since", f.Since.UTC().Format(time.RFC3339))
	}
	if !f.Before.IsZero() {
		add("before", f.Before.UTC().Format(time.RFC3339))
	}
	return strings.Join(words, " ")
}

// EventStatus is an event and its current state.
type EventStatus struct {
	Message
	Position
	State State
	// At is when a dead letter died, when a delayed event is due, when a published event was
	// published, and when a pending event was enqueued.
	At       time.Time
	Attempts int32
	Error    string // of the last attempt
	Replays  int32  // how many times it was a dead letter and was replayed
	// NextAt is the earliest time of the next attempt, or zero.
	NextAt time.Time
	// Blocking reports whether the event is a dead letter that blocks its key.
	Blocking bool
	// OutboxSeq is the seq that a published event had in the outbox, which gives its place in its
	// key. Only MySQL and SQLite set it, because there Seq counts the events as they are settled.
	OutboxSeq int64
	// Omitted is the size of the payload if the search has left it out, and otherwise 0.
	Omitted int
}

// DeadLetter converts the status to a DeadLetter.
func (e *EventStatus) DeadLetter() DeadLetter {
	return DeadLetter{
		Message: e.Message, Position: e.Position, Attempts: e.Attempts, Error: e.Error,
		DiedAt: e.At, Replays: e.Replays, Blocking: e.Blocking,
	}
}

// DeadLetters converts the page's events to dead letters.
func (r FindEventsResult) DeadLetters() []DeadLetter {
	letters := make([]DeadLetter, len(r.Events))
	for i := range r.Events {
		letters[i] = r.Events[i].DeadLetter()
	}
	return letters
}

// FindEventsParams are the parameters of Operator.FindEvents.
type FindEventsParams struct {
	State    State
	Filter   Filter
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
	Filter Filter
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
type RetryEventsParams struct{ At []Position }

// RetryEventsResult holds the number of events that were made due.
type RetryEventsResult struct{ Retried int }

// EditDeadLetterParams are the parameters of Operator.EditDeadLetter.
type EditDeadLetterParams struct {
	At      Position
	Payload []byte
}

// EditDeadLetterResult reports whether the dead letter exists.
type EditDeadLetterResult struct{ Edited bool }

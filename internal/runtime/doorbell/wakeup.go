// Package doorbell tells relays and job runners which shards and queues were written. Wake-ups are
// hints: polling finds the work of any that are lost.
package doorbell

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"
)

// Wakeup describes writes. The zero value describes none.
type Wakeup struct {
	// Any means that anything may have been written, and may not have committed yet.
	Any bool `json:"-"`
	// Commit means that anything may have been written, and has committed, so one look finds it.
	Commit bool `json:"commit,omitempty"`
	// Shards have committed events.
	Shards []int32 `json:"shards,omitempty"`
	// Expected lists events whose transactions may not have committed yet.
	Expected []Event `json:"expected,omitempty"`
	// More means that further events may follow without a timely wake-up.
	More bool `json:"more,omitempty"`
	// Queues have new jobs, committed or not.
	Queues []string `json:"queues,omitempty"`
	// Store is set in a message from a named store, since schemas share their database's channel.
	Store string `json:"store,omitempty"`
}

// Event identifies an event in the outbox.
type Event struct {
	Shard int32     `json:"s"`
	ID    uuid.UUID `json:"id"`
}

// MaxExpected is the number of expected events beyond which a wake-up names only their shards.
const MaxExpected = 100

// Empty reports whether w concerns no reader.
func (w Wakeup) Empty() bool {
	return !w.Any && !w.Commit && len(w.Shards)+len(w.Expected)+len(w.Queues) == 0
}

// Merge adds other to w.
func (w *Wakeup) Merge(other Wakeup) {
	w.Any, w.Commit, w.More = w.Any || other.Any, w.Commit || other.Commit, w.More || other.More
	w.Shards, w.Queues = union(w.Shards, other.Shards...), union(w.Queues, other.Queues...)
	for _, e := range other.Expected {
		if len(w.Expected) < MaxExpected {
			w.Expected = append(w.Expected, e)
		} else {
			w.Shards, w.More = union(w.Shards, e.Shard), true
		}
	}
}

func union[T comparable](set []T, values ...T) []T {
	for _, v := range values {
		if !slices.Contains(set, v) {
			set = append(set, v)
		}
	}
	return set
}

// filter returns w with only those events that are in shards or, if inside is false, are not.
func (w Wakeup) filter(shards []int32, inside bool) Wakeup {
	kept := Wakeup{Any: w.Any, Commit: w.Commit, More: w.More, Queues: w.Queues}
	for _, s := range w.Shards {
		if slices.Contains(shards, s) == inside {
			kept.Shards = append(kept.Shards, s)
		}
	}
	for _, e := range w.Expected {
		if slices.Contains(shards, e.Shard) == inside {
			kept.Expected = append(kept.Expected, e)
		}
	}
	return kept
}

const (
	messagePrefix   = "wake "
	maxMessageBytes = 7999 // PostgreSQL's limit on a notification
)

// Message encodes w for another process. If the receiver must look everywhere, the message names
// only the store, or is empty.
func (w Wakeup) Message() string {
	text, _ := json.Marshal(w) // cannot fail on these types
	if w.Any || len(messagePrefix)+len(text) > maxMessageBytes {
		if w.Store == "" {
			return ""
		}
		text, _ = json.Marshal(Wakeup{Store: w.Store})
	}
	return messagePrefix + string(text)
}

// IsMessage reports whether a notification came from Wakeup.Message and is not empty.
func IsMessage(text string) bool { return strings.HasPrefix(text, messagePrefix) }

// Parse reverses Wakeup.Message. It returns Any for a message that it does not understand.
func Parse(message string) (w Wakeup) {
	if json.Unmarshal([]byte(strings.TrimPrefix(message, messagePrefix)), &w) != nil || w.Empty() {
		return Wakeup{Any: true, Store: w.Store}
	}
	return w
}

package consumerstore

import (
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Hold records that a key has messages in the dead inbox that its later events must follow. A
// waiting event without a key has a hold of its own.
type Hold struct {
	Consumer string
	ID       storage.ID // a hash of Key, or the id of an event without a key
	Key      string     // the topic, if keys are ordered per topic, a newline and the key
	Head     int64      // the Number of the first message
	Failures int        // of the first message, for the backoff
	Due      bool       // the time for a retry has come
	// Next is not stored. It is the backoff of the first message of the page that was read last.
	Next Backoff
}

// Backoff postpones a message, and those of its hold that are ordered behind it.
type Backoff struct {
	Head      int64 // the Number of the message
	Failures  int
	Remaining time.Duration // until it is due; negative if it is overdue

	Topic, KeyTenant string // of the message; only a read sets them
}

// SaveHoldParams are the parameters of Store.SaveHold.
type SaveHoldParams struct {
	Hold  Hold
	Delay time.Duration // until it is due
}

// SaveHoldResult is the result of Store.SaveHold.
type SaveHoldResult struct{}

// ReadHeldParams are the parameters of Store.ReadHeld.
type ReadHeldParams struct {
	Hold       Hold
	Topic, Key string // the parts of Hold.Key; an empty Topic matches all
	// KeyTenant leaves out the messages of other tenants, unless it is empty.
	KeyTenant string
	// Passed leaves out the messages that have exactly one of these tenants and topics.
	Passed     []ordering.Key
	Limit      int
	MaxPayload int // larger payloads are left out
}

// ReadHeldResult is the result of Store.ReadHeld.
type ReadHeldResult struct{ Messages []inboxstore.DeadMessage }

// ChangeHeldParams are the parameters of Store.ChangeHeld.
type ChangeHeldParams struct {
	// Add is stored as waiting, in order, except for messages in the dead inbox already.
	Add    []inboxstore.DeadMessage
	Failed []inboxstore.DeadMessage // their Attempts and Error are saved, if they are still waiting
	Delete []int64                  // by Number, unless they have been parked
	// DeleteBackoffs has the Numbers of messages that no longer wait.
	DeleteBackoffs []int64
	// Waited is how long the first of Add has waited already, which its DiedAt includes.
	Waited time.Duration
	// Lock is the Number of any stored message, which is locked. This needs no hold.
	Lock int64
}

// ChangeHeldResult is the result of Store.ChangeHeld.
type ChangeHeldResult struct{}

// ListHoldsParams are the parameters of Store.ListHolds.
type ListHoldsParams struct {
	Consumer string
	Limit    int
}

// ListHoldsResult is the result of Store.ListHolds.
type ListHoldsResult struct{ Holds []Hold }

// HoldsParams select all holds of a consumer.
type HoldsParams struct{ Consumer string }

// MaxResolvedHeads is the limit in the query of Store.ListResolvedHeads.
const MaxResolvedHeads = 5000

// ListResolvedHeadsResult is the result of Store.ListResolvedHeads.
type ListResolvedHeadsResult struct{ Numbers []int64 }

// MeasureHoldsResult is the result of Store.MeasureHolds. Bytes is the size of the payloads.
type MeasureHoldsResult struct{ Messages, Bytes int64 }

// SetAttemptsParams are the parameters of Store.SetAttempts.
type SetAttemptsParams struct {
	Consumer string
	Event    storage.ID
	Attempts int32
}

// SetAttemptsResult is the result of Store.SetAttempts.
type SetAttemptsResult struct{}

// ReadHorizonParams are the parameters of Store.ReadHorizon.
type ReadHorizonParams struct{ Consumer string }

// ReadHorizonResult is the result of Store.ReadHorizon. It is zero if nothing has been forgotten.
type ReadHorizonResult struct{ HandledAt time.Time }

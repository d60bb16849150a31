package eventstore

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// CaptureStore is the part for an outbox that Debezium can publish. A store has it once its
// catalogue has set relay.mode to debezium.
type CaptureStore interface {
	// HeartbeatTopic returns the topic of the connector's heartbeats.
	HeartbeatTopic() string
	// SweepEvents settles the rows that match both the Seq and the ID of a sighting.
	SweepEvents(context.Context, SweepEventsParams) (SweepEventsResult, error)
	// ResendEvents inserts pending rows again with the same Seq and no error, so that Debezium
	// finds them in the log. It skips the rows that InspectCaptureResult.Withheld counts.
	ResendEvents(context.Context, ResendEventsParams) (ResendEventsResult, error)
	// InspectCapture describes the publication and its replication slots.
	InspectCapture(context.Context, InspectCaptureParams) (InspectCaptureResult, error)
}

// Sighting identifies an outbox row whose event was read from the broker.
type Sighting struct {
	Seq         int64
	ID          storage.ID
	Transaction int64  // the id of the transaction that wrote the row
	Topic, Key  string // if known, they let the sweeper notice overtaken events
	Headers     string // the event's own, as a JSON object, or ""
	// Unprotected reports that the record could have overtaken one that was too large: small topics
	// are allowed, but the record was not written in a transaction of the broker.
	Unprotected bool
}

// SweepEventsParams are the parameters of CaptureStore.SweepEvents.
type SweepEventsParams struct {
	Seen []Sighting
	// Overtaken lists pending rows whose last error becomes [Overtaken].
	Overtaken []Sighting
}

// Overtaken is the last error of a pending event that Debezium has skipped.
const Overtaken = "Debezium skipped an event and published a later one of its key; " +
	"check the connector, then run events resend"

// SweepEventsResult is the result of CaptureStore.SweepEvents.
type SweepEventsResult struct {
	Swept []EventCount // by topic, type and version
	// Early reports that some of the rows were not visible yet, so the call must be repeated.
	Early bool
}

// ResendEventsParams identify pending events returned by FindEvents.
type ResendEventsParams struct{ At []storage.Position }

// ResendEventsResult holds the number of rows that were inserted again.
type ResendEventsResult struct{ Resent int }

// InspectCaptureParams are the parameters of CaptureStore.InspectCapture.
type InspectCaptureParams struct{}

// InspectCaptureResult is the result of CaptureStore.InspectCapture.
type InspectCaptureResult struct {
	Publication string
	WALLevel    string
	WALLimited  bool // max_slot_wal_keep_size is set
	Published   bool // the publication has the inserts of the table that the connector reads
	Triggered   bool // the trigger that fills the connector's columns is enabled
	// Withheld counts the rows that a relay holds back but a snapshot would publish: HoldingKey
	// events, and blocking or discarded dead letters.
	Withheld int
	// Slots lists the database's slots whose names start with Publication and an underscore.
	Slots []Slot
}

// Slot is a logical replication slot.
type Slot struct {
	Name   string
	Active bool  // a connector is reading it
	Lost   bool  // the server has removed WAL that it needs
	Lag    int64 // bytes of WAL that the connector has not confirmed
}

// WatchParams holds the callbacks of outbox.Watcher.WatchBroker.
type WatchParams struct {
	// Topics returns the topics to read. The list can change.
	Topics func() []string
	// Settle records events as published. It fails when ctx is done, or if a topic that was being
	// read is now held (see outbox.DurabilityChecker). A Watcher must then return, and must not
	// commit its position beyond events that are not settled.
	Settle func([]Sighting) error
	// Report receives the result of a request to the broker, so that outages are logged.
	Report func(error)
}

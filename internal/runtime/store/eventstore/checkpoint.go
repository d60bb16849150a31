package eventstore

import (
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Checkpoint is a row of outbox_position. It says where a broker has stored the events of a topic
// that were settled in some period. The relay's package checkpoint defines its contents.
type Checkpoint struct {
	ID       storage.ID
	Revision int64 // rises whenever the row is written
	Topic    string
	// BeganAt is the start of the period, by the database's clock. If it is zero in a save, a new
	// row begins at the time of the save. A save never changes the time of an existing row.
	BeganAt   time.Time
	Positions []byte
}

// ListCheckpointsParams are the parameters of Relay.ListCheckpoints.
type ListCheckpointsParams struct{}

// ListCheckpointsResult is the result of Relay.ListCheckpoints.
type ListCheckpointsResult struct {
	Checkpoints []Checkpoint
	// Retention is the time for which the store keeps published events.
	Retention time.Duration
}

// ReplaceCheckpointsParams are the parameters of Relay.ReplaceCheckpoints.
type ReplaceCheckpointsParams struct {
	Save   []Checkpoint
	Delete []Checkpoint // identified by ID and Revision
}

// ReplaceCheckpointsResult is the result of Relay.ReplaceCheckpoints.
type ReplaceCheckpointsResult struct{}

package eventstore

import (
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Action is an entry in the audit log of operator commands.
type Action struct {
	ID        storage.ID // version 7, which orders actions that began at the same time
	Actor     string     // who
	Reason    string     // why
	Command   string     // such as dead replay
	Selection string     // the result of Filter.String
	Events    int        // the number changed or shown
	BeganAt   time.Time
}

// RecordActionParams are the parameters of Operator.RecordAction. The database sets
// Action.BeganAt.
type RecordActionParams struct{ Action Action }

// RecordActionResult is the result of Operator.RecordAction.
type RecordActionResult struct{}

// ListActionsParams are the parameters of Operator.ListActions.
type ListActionsParams struct{ Limit int }

// ListActionsResult is the result of Operator.ListActions.
type ListActionsResult struct{ Actions []Action }

// ShardStatus describes the owner of a shard.
type ShardStatus struct {
	Shard int32
	Relay storage.ID // the zero ID if no relay owns it
	Alive bool       // the relay's lease has not ended
	// Fence is the fencing token of the shard's last owner.
	Fence int64
}

// ListShardsParams are the parameters of Operator.ListShards.
type ListShardsParams struct{}

// ListShardsResult lists all shards by number. It is empty until the first relay joins.
type ListShardsResult struct{ Shards []ShardStatus }

// InspectParams are the parameters of Operator.Inspect.
type InspectParams struct {
	// Diagnose asks for InspectResult.Problems, which may take as long as reading the outbox.
	Diagnose bool
}

// InspectResult is the result of Operator.Inspect.
type InspectResult struct {
	Now time.Time // by the database's clock
	// Problems describes database faults that do not stop a relay, and how to fix them.
	Problems []string
}

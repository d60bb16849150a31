package eventstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ShardRead asks for the events of one shard after a position.
type ShardRead struct {
	Shard int32
	After int64 // seq, exclusive
	Limit int   // number of events
}

// KeyRead asks for the events of one key between two positions.
type KeyRead struct {
	Shard int32
	Key   string
	From  int64 // seq, inclusive
	To    int64 // seq, inclusive
	Limit int   // number of events
}

// ReadParams are the parameters of Relay.Read.
type ReadParams struct {
	Shards []ShardRead
	Known  []int64 // seqs to leave out
	// MaxBytes limits the payloads of each shard. The store leaves out those that exceed their
	// share, which is MaxBytes divided by the shard's Limit, and those of events that are not due.
	// A store that reads shards together may pool their shares. See Item.Omitted.
	MaxBytes int
	// Status, if set, asks for ReadResult.Status. A store may ignore it.
	Status *StatusParams
	// Buffer is an empty slice, to which a store may append ReadResult.Items.
	Buffer []Item
}

// StatusParams has the parameters of the calls that a Status replaces.
type StatusParams struct {
	Check     CheckParams
	Watermark WatermarkParams // without Read
	// These are ReadDueParams.Since and EnqueueDueParams.Since.
	RetriesSince, DelayedSince time.Time
}

// Status is the state of the database at a read. It saves the relay separate statements.
type Status struct {
	Check     CheckResult
	LeaseLost bool // Relay.Check would return ErrLeaseLost
	// RetryDue is false if ReadDue would find nothing, and DelayedDue if EnqueueDue would.
	RetryDue, DelayedDue bool
	// Watermark is for the store's Watermark, which defines its type.
	Watermark any
}

// ReadResult has the events grouped by shard, in the order of ReadParams.Shards.
type ReadResult struct {
	Items []Item
	// Ends reports how far each of ReadParams.Shards was read. It is set by stores that read shards
	// together and pool their limits. If it is nil, each shard was read to its own limits.
	Ends []ReadEnd
	// Status is set if it was requested and the store supports it.
	Status *Status
}

// ReadEnd is how far a shard was read: every event up to Seq was returned or left out as known, or
// does not exist.
type ReadEnd struct {
	Seq  int64
	More bool // there may be events after Seq
}

// ReadDueParams ask for events that are due, with a seq of at most After, and for at most Limit of
// each shard. Events whose seq is in Known are left out.
type ReadDueParams struct {
	Shards   []ShardRead
	Known    []int64
	Since    time.Time // the store may ignore the events that were due earlier
	MaxBytes int       // as in ReadParams
}

// ReadDueResult is the result of Relay.ReadDue.
type ReadDueResult struct{ Items []Item }

// DueFinder is a part of a store whose database keeps deleted rows for old snapshots.
type DueFinder interface {
	// FindOldestDue returns the times from which polls for due events need to search. It may pass
	// over many deleted rows, so the relay calls it at most every ten seconds.
	FindOldestDue(context.Context, FindOldestDueParams) (FindOldestDueResult, error)
}

// FindOldestDueParams are the parameters of DueFinder.FindOldestDue.
type FindOldestDueParams struct{}

// FindOldestDueResult has the times at which the oldest retry and the oldest delayed event became
// due. Neither is later than the database's present, and each is earlier if the store knows of an
// open transaction that may commit an older event.
type FindOldestDueResult struct{ Retry, Delayed time.Time }

// ReadKeysParams are the parameters of Relay.ReadKeys.
type ReadKeysParams struct {
	Keys     []KeyRead
	MaxBytes int // as in ReadParams, but for each key
}

// ReadKeysResult has the events grouped by key, in the order of ReadKeysParams.Keys.
type ReadKeysResult struct{ Items []Item }

// ReadPayloadsParams are the parameters of Relay.ReadPayloads.
type ReadPayloadsParams struct{ At []storage.Position }

// ReadPayloadsResult has the payloads of those events that are still in the outbox.
type ReadPayloadsResult struct{ Payloads map[storage.Position][]byte }

// WatermarkParams are the parameters of Relay.Watermark.
type WatermarkParams struct {
	// Seen is a Seq that a read has returned, and that the relay wants the watermark to reach. At
	// low load it lags the highest one by up to two seconds.
	Seen int64
	// State is the State of this relay's previous result, or nil on the first call. The store
	// defines its type.
	State any
	// Read, if set, is the result of the preceding read. The store may then postpone the report of
	// late events that share no key with its items.
	Read *ReadResult
}

// WatermarkResult is the result of Relay.Watermark.
type WatermarkResult struct {
	// Seq is the watermark: every event up to it is visible to reads that begin after this call, or
	// will never be visible. Events of long transactions are an exception, which Late reports.
	Seq int64
	// Late reports that events between LateAfter and an earlier watermark may have become visible
	// since the previous call. Items read since then from a position after LateAfter must be
	// discarded, because they could overtake those events.
	Late      bool
	LateAfter int64
	// Watching asks the relay to call Watermark after the next read, even if it returns no events.
	Watching bool
	State    any
}

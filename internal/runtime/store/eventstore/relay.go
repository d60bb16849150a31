package eventstore

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Relay is the relay's interface to an outbox. Its methods must be safe for concurrent use and
// return promptly when ctx is done.
type Relay interface {
	// Join registers a relay under a new id, with a lease that expires after Lease.
	Join(context.Context, JoinParams) (JoinResult, error)
	// Renew extends the relay's lease to Lease from now. If the lease has expired, it returns
	// ErrLeaseLost and changes nothing.
	Renew(context.Context, RenewParams) (RenewResult, error)
	// Check identifies the state of the database, or returns ErrLeaseLost if the relay is not
	// registered. The relay calls it ten times a second to detect transactions lost in a crash or
	// failover, which invalidate its in-memory state, unless its reads return a Status. It also
	// calls Check after a read that was slow, or that may have reached another server.
	Check(context.Context, CheckParams) (CheckResult, error)
	// Take gives the relay shards whose owner has left or has lost its lease. It also returns
	// shards that the relay already owns, but that are missing in Held because a response was lost.
	// It does not wait for locks.
	Take(context.Context, TakeParams) (TakeResult, error)
	// Release frees shards for any relay to take. It skips shards that the relay no longer owns.
	Release(context.Context, ReleaseParams) (ReleaseResult, error)
	// Leave releases everything and ends the relay's registration.
	Leave(context.Context, LeaveParams) (LeaveResult, error)
	// ReportUnreachable records the topics that the relay cannot reach. The relay calls it with the
	// next heartbeat after they change.
	ReportUnreachable(context.Context, ReportUnreachableParams) (ReportUnreachableResult, error)

	// Read returns each shard's events after a position, in Seq order, omitting known ones. Each
	// shard is read from a single snapshot.
	Read(context.Context, ReadParams) (ReadResult, error)
	// ReadDue returns events that have failed before and whose next attempt is due.
	ReadDue(context.Context, ReadDueParams) (ReadDueResult, error)
	// ReadKeys returns the events of each key, by ascending Seq.
	ReadKeys(context.Context, ReadKeysParams) (ReadKeysResult, error)
	// ReadPayloads returns the payloads that Read, ReadDue and ReadKeys have left out.
	ReadPayloads(context.Context, ReadPayloadsParams) (ReadPayloadsResult, error)
	// Watermark returns the Seq up to which every event is either visible or will never be. The
	// relay calls it after a Read, before it uses the result.
	Watermark(context.Context, WatermarkParams) (WatermarkResult, error)

	// Settle atomically records the results of events.
	Settle(context.Context, SettleParams) (SettleResult, error)

	// ListCheckpoints returns the checkpoints of all topics from one snapshot, in any order.
	ListCheckpoints(context.Context, ListCheckpointsParams) (ListCheckpointsResult, error)
	// ReplaceCheckpoints saves some checkpoints, and then deletes others unless they have changed.
	// After an error it may have made only the first of these changes.
	ReplaceCheckpoints(context.Context, ReplaceCheckpointsParams) (ReplaceCheckpointsResult, error)

	// EnqueueDue moves due delayed events into the outbox, in order of due time. Each relay calls
	// it once a second, unless a Status shows that none is due. Only one concurrent call does any
	// work.
	EnqueueDue(context.Context, EnqueueDueParams) (EnqueueDueResult, error)

	// Maintain deletes expired published events and dead letters, and creates upcoming partitions.
	// The relay calls it about once a minute. Only one concurrent call does any work.
	Maintain(context.Context, MaintainParams) (MaintainResult, error)
	// CountBacklog counts pending events and dead letters. The relay calls it every ten seconds.
	CountBacklog(context.Context, storage.CountBacklogParams) (storage.CountBacklogResult, error)

	// Listen calls Ring when other processes call Notify, until ctx ends or notifications no longer
	// arrive. Polling continues while it fails.
	Listen(context.Context, ListenParams) (ListenResult, error)
	// Notify wakes the listeners of all processes. It must not be called within a business
	// transaction.
	Notify(context.Context, NotifyParams) (NotifyResult, error)
	// Reset closes all connections, deferring busy ones until they are released. The relay calls it
	// when a connection times out, since a failover may have broken the others too.
	Reset(context.Context, ResetParams) (ResetResult, error)
}

// ErrLeaseLost indicates that a relay is no longer registered, because its lease expired or the
// database lost the registration. Another relay may own its shards.
var ErrLeaseLost = errors.New("outbox: lease lost")

// ErrUnusable is wrapped by errors that retrying cannot fix, such as tables that belong to another
// service or a server that lacks a required feature. Run returns such errors.
var ErrUnusable = errors.New("the database cannot be used")

// Ownership is a shard that a relay owns.
type Ownership struct {
	Shard int32
	Fence int64 // the fencing token, incremented whenever the owner changes
	// Suspect reports that the previous owner's lease expired, so an event may have crashed it.
	Suspect bool
}

// JoinParams are the parameters of Relay.Join.
type JoinParams struct {
	Relay storage.ID
	Lease time.Duration
}

// JoinResult is the result of Relay.Join.
type JoinResult struct {
	// Warnings describes poor settings and how to fix them. The relay logs them.
	Warnings []string
	// Identity is read after the shards were added, when naming the store can no longer scope it.
	Identity Identity
}

// RenewParams are the parameters of Relay.Renew.
type RenewParams struct {
	Relay storage.ID
	Lease time.Duration
}

// RenewResult is the result of Relay.Renew.
type RenewResult struct {
	Relays int // live relays, including this one
	Shards int
}

// CheckParams are the parameters of Relay.Check.
type CheckParams struct{ Relay storage.ID }

// CheckResult identifies the state of an outbox. After lost transactions or a restored backup,
// Incarnation differs or LastSeq is lower.
type CheckResult struct {
	Incarnation string // changes when the table or its sequence is dropped, truncated or rewritten
	LastSeq     int64  // the last Seq that was assigned, committed or not
	// Writes counts the times that the relay took shards or settled events, or is 0 if unsupported.
	// A decrease also indicates lost transactions.
	Writes int64
	// Relays is the number of live relays, and Free the number of released, unclaimed shards. They
	// let a relay rebalance before its next heartbeat. A store may leave both 0.
	Relays, Free int
	// Connections counts the connections that the store has opened, or is 0. A new connection may
	// follow a crash that left no other sign, so the relay soon rereads its shards.
	Connections int64
}

// TakeParams ask for up to Max shards.
type TakeParams struct {
	Relay storage.ID
	Max   int
	Held  []Ownership // the shards that the relay knows it owns
}

// TakeResult has the shards that the relay owns in addition to Held.
type TakeResult struct{ Owned []Ownership }

// ReleaseParams are the parameters of Relay.Release.
type ReleaseParams struct {
	Relay storage.ID
	Owned []Ownership
}

// ReleaseResult is the result of Relay.Release.
type ReleaseResult struct{}

// LeaveParams are the parameters of Relay.Leave.
type LeaveParams struct{ Relay storage.ID }

// LeaveResult is the result of Relay.Leave.
type LeaveResult struct{}

// EnqueueDueParams are the parameters of Relay.EnqueueDue.
type EnqueueDueParams struct {
	Limit int // the largest number of events that one call moves
	// Skip is the number of due events to leave in place first. They hold their keys.
	Skip int
	// Since lets the store ignore the events that were due earlier.
	Since time.Time
}

// EnqueueDueResult is the result of Relay.EnqueueDue.
type EnqueueDueResult struct {
	Enqueued int
	// Left counts examined events that stayed: skipped, locked, or behind such an event of their
	// key. If Enqueued+Left equals Skip+Limit, more events may be due.
	Left int
}

// MaintainParams are the parameters of Relay.Maintain.
type MaintainParams struct{}

// MaintainResult is the result of Relay.Maintain.
type MaintainResult struct {
	Purged int // expired dead letters that were deleted
}

// ListenParams holds the callbacks of Relay.Listen.
type ListenParams struct {
	Ready func() // whenever notifications are confirmed to arrive
	Ring  func() // whenever another process may have committed events
	// Named, if set, is called instead of Ring for a notification with a NotifyParams.Message.
	Named func(message string)
	// Direct disables the check for a connection pooler.
	Direct bool
}

// ListenResult is the result of Relay.Listen.
type ListenResult struct{}

// NotifyParams are the parameters of Relay.Notify.
type NotifyParams struct {
	// Message, if set, names the shards and queues that were written. A store may ignore it.
	Message string
}

// NotifyResult is the result of Relay.Notify.
type NotifyResult struct{}

// ResetParams are the parameters of Relay.Reset.
type ResetParams struct{}

// ResetResult is the result of Relay.Reset.
type ResetResult struct{}

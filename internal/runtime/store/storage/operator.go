package storage

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// Operator provides the administrative operations on an outbox. Generated stores implement it. It
// is safe for concurrent use.
type Operator interface {
	// ListDeadLetters returns dead letters, the oldest first.
	ListDeadLetters(context.Context, ListDeadLettersParams) (ListDeadLettersResult, error)
	// ReplayDeadLetters makes dead letters pending again, with the same ids and zero attempts. A
	// Blocking one keeps its position; others go to the end of the outbox. An event that fails
	// again regains its original Seq, so Seq orders the dead letters of a key.
	ReplayDeadLetters(context.Context, ReplayDeadLettersParams) (ReplayDeadLettersResult, error)
	// DiscardDeadLetters deletes dead letters. A Blocking one is removed by the relay, which then
	// unblocks its key.
	DiscardDeadLetters(context.Context, DiscardDeadLettersParams) (DiscardDeadLettersResult, error)
	// EditDeadLetter replaces the payload of a dead letter.
	EditDeadLetter(context.Context, EditDeadLetterParams) (EditDeadLetterResult, error)

	// FindEvents returns a page of the events that are in one state: pending events by Seq, all
	// others by EventStatus.At. Without retention there are no published events.
	FindEvents(context.Context, FindEventsParams) (FindEventsResult, error)
	// CountEvents counts events by state, shard, topic and type. It scans every row that it counts.
	CountEvents(context.Context, CountEventsParams) (CountEventsResult, error)
	// RetryEvents makes events that await a retry due now, and resets their attempts.
	RetryEvents(context.Context, RetryEventsParams) (RetryEventsResult, error)

	// RepublishEvents enqueues published events again for one consumer, in their original order.
	// Stores without retention return ErrUnsupported.
	RepublishEvents(context.Context, RepublishEventsParams) (RepublishEventsResult, error)
	// Purge deletes the oldest rows of the given kind.
	Purge(context.Context, PurgeParams) (PurgeResult, error)

	// RecordAction adds an entry to the audit log. For an existing ID it updates only
	// Action.Events.
	RecordAction(context.Context, RecordActionParams) (RecordActionResult, error)
	// ListActions returns the audit log, newest first.
	ListActions(context.Context, ListActionsParams) (ListActionsResult, error)

	// ListShards returns the owner of each shard.
	ListShards(context.Context, ListShardsParams) (ListShardsResult, error)
	// ListUnreachable returns the latest ReportUnreachable report of each live relay.
	ListUnreachable(context.Context, ListUnreachableParams) (ListUnreachableResult, error)
	// Inspect returns the database's time and any problems to fix. The error wraps ErrUnusable if
	// this code cannot use the database.
	Inspect(context.Context, InspectParams) (InspectResult, error)
}

// DeadLetter is an event that the relay gave up on.
type DeadLetter struct {
	Message
	Position
	Attempts int32
	Error    string
	DiedAt   time.Time
	// Replays is how many times the event was replayed before it became this dead letter.
	Replays int32
	// Blocking reports whether the dead letter blocks later events with the same key.
	Blocking bool
}

// Format writes the event's type and id, and the error, for every verb.
func (d DeadLetter) Format(f fmt.State, verb rune) {
	d.Message.Format(f, verb)
	_, _ = fmt.Fprintf(f, ", dead since %s: %s", d.DiedAt.Format(time.RFC3339), d.Error)
}

// LogValue returns the event's type and id, the error and its time. It omits the payload, key and
// headers.
func (d DeadLetter) LogValue() slog.Value {
	return slog.GroupValue(append(d.Message.LogValue().Group(),
		slog.String("error", d.Error), slog.Time("died_at", d.DiedAt))...)
}

// ListDeadLettersParams are the parameters of Operator.ListDeadLetters.
type ListDeadLettersParams struct {
	Limit int    // at least 1
	Type  string // only events of this name, in any version, such as order.placed; "" for all
}

// ListDeadLettersResult is the result of Operator.ListDeadLetters.
type ListDeadLettersResult struct{ DeadLetters []DeadLetter }

// ReplayDeadLettersParams identify dead letters.
type ReplayDeadLettersParams struct {
	IDs []ID // in all versions
	// At identifies individual dead letters returned by FindEvents. Set either At or IDs.
	At []Position
}

// ReplayDeadLettersResult has the number of dead letters that were moved. It can exceed the number
// of ids: a fact that was enqueued in several versions has a dead letter for each.
type ReplayDeadLettersResult struct{ Replayed int }

// DiscardDeadLettersParams name dead letters as ReplayDeadLettersParams do.
type DiscardDeadLettersParams struct {
	IDs []ID
	At  []Position
}

// DiscardDeadLettersResult has the number of dead letters that were deleted.
type DiscardDeadLettersResult struct{ Discarded int }

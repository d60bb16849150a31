package eventstore

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Operator provides the administrative operations on an outbox. Generated stores implement it. It
// is safe for concurrent use.
type Operator interface {
	// storage.Operator describes these four.
	ListDeadLetters(context.Context, storage.ListDeadLettersParams) (storage.ListDeadLettersResult,
		error)
	ReplayDeadLetters(context.Context,
		storage.ReplayDeadLettersParams) (storage.ReplayDeadLettersResult, error)
	DiscardDeadLetters(context.Context,
		storage.DiscardDeadLettersParams) (storage.DiscardDeadLettersResult, error)
	EditDeadLetter(context.Context, storage.EditDeadLetterParams) (storage.EditDeadLetterResult,
		error)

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

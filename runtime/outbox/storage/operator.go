package storage

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// Operator has the operations on an outbox for operators and their tools. Generated stores
// implement it, and embed BaseStore for methods that are added later. It is safe for concurrent
// use.
type Operator interface {
	// ListDeadLetters returns dead letters, the oldest first.
	ListDeadLetters(context.Context, ListDeadLettersParams) (ListDeadLettersResult, error)
	// ReplayDeadLetters has dead letters published again. One that is Blocking is tried again in
	// its place; any other is moved back into the outbox, after the events that are pending there.
	// They keep their ids, and their attempts are counted from 0. One that dies again gets its
	// first Seq back, so that Seq orders the dead letters of a key.
	ReplayDeadLetters(context.Context, ReplayDeadLettersParams) (ReplayDeadLettersResult, error)
	// DiscardDeadLetters deletes dead letters. The relay removes one that is Blocking, and goes on
	// with its key.
	DiscardDeadLetters(context.Context, DiscardDeadLettersParams) (DiscardDeadLettersResult, error)
	// EditDeadLetter replaces the payload of a dead letter.
	EditDeadLetter(context.Context, EditDeadLetterParams) (EditDeadLetterResult, error)

	// FindEvents returns a page of the events that are in one state: pending events by Seq, all
	// others by EventStatus.At. Without retention there are no published events.
	FindEvents(context.Context, FindEventsParams) (FindEventsResult, error)
	// CountEvents counts events by state, shard, topic and type. It reads all that it counts.
	CountEvents(context.Context, CountEventsParams) (CountEventsResult, error)
	// RetryEvents has pending events that wait for their next attempt tried at once, and counts
	// their attempts from 0.
	RetryEvents(context.Context, RetryEventsParams) (RetryEventsResult, error)

	// RepublishEvents has published events published again, for one consumer only. It enqueues them
	// in the order in which they were published. Stores without retention return ErrUnsupported.
	RepublishEvents(context.Context, RepublishEventsParams) (RepublishEventsResult, error)
	// Purge deletes the oldest of what nobody needs any more.
	Purge(context.Context, PurgeParams) (PurgeResult, error)

	// RecordAction keeps what an operator does. Called again with the same ID, it changes
	// Action.Events only.
	RecordAction(context.Context, RecordActionParams) (RecordActionResult, error)
	// ListActions returns what operators did, the latest first.
	ListActions(context.Context, ListActionsParams) (ListActionsResult, error)

	// ListShards says who owns which shard.
	ListShards(context.Context, ListShardsParams) (ListShardsResult, error)
	// ListUnreachable returns what living relays have last said by ReportUnreachable.
	ListUnreachable(context.Context, ListUnreachableParams) (ListUnreachableResult, error)
	// Inspect returns an error that wraps ErrUnusable if this code cannot work on the database, and
	// otherwise the database's time, and what should be mended.
	Inspect(context.Context, InspectParams) (InspectResult, error)

	mustEmbedBaseStore()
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
	// Blocking says that the dead letter is still in its place, and later events of its key wait
	// for it.
	Blocking bool
}

// Format writes the event's type and id, and the error, for every verb.
func (d DeadLetter) Format(f fmt.State, verb rune) {
	d.Message.Format(f, verb)
	_, _ = fmt.Fprintf(f, ", dead since %s: %s", d.DiedAt.Format(time.RFC3339), d.Error)
}

// LogValue has the event's type and id, the error and its time, and nothing of payload, key or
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

// ReplayDeadLettersParams name dead letters.
type ReplayDeadLettersParams struct {
	IDs []ID // in all versions
	// At names single dead letters by what FindEvents has returned. Give either this or IDs.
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

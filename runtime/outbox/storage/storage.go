// Package storage names a generated store, and has the parameters of the methods with which a
// program counts its backlog and manages its dead letters.
package storage

import (
	"context"
)

// Store is any generated store, or a wrapper that embeds one.
type Store interface {
	// Parts returns what the runtime uses of the store. A program has no need to call it.
	Parts() Parts
	// CountBacklog counts the events that have not been published yet.
	CountBacklog(context.Context, CountBacklogParams) (CountBacklogResult, error)
}

// Parts holds a store's operations. Only the runtime can open it, so that the operations can change
// from one release to the next.
type Parts any

// Operator is a store that lists, replays, edits and discards dead letters. Every generated store
// is one.
type Operator interface {
	Store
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
}

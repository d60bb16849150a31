// Package features finds the optional methods of a store that the operators' tools use. A store has
// them only if its catalogue and its engine need them.
package features

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store holds a store's optional interfaces. A field is nil if the store lacks the interface.
type Store struct {
	Catalogue   Catalogue
	Claims      Claims
	Indexes     Indexes
	Notices     Notices
	NoticeLists NoticeLists
	Retries     Retries
	SemiSync    SemiSync
	Waiting     Waiting
	WriteLock   WriteLock
}

// Catalogue lists what a store's catalogue declares.
type Catalogue interface{ DeclaredHandlers() binding.Set }

// Claims reports whether a consumer has applied an event.
type Claims interface {
	Handled(context.Context, inboxstore.HandledParams) (inboxstore.HandledResult, error)
}

// Indexes describes each index of the schema that does not exist.
type Indexes interface {
	MissingIndexes(context.Context) ([]string, error)
}

// Notices reads the records through which commands and replicas inform each other.
type Notices interface {
	ReadAttempts(
		context.Context, inboxstore.ReadAttemptsParams) (inboxstore.ReadAttemptsResult, error)
}

// NoticeLists reads many of a consumer's notices at once.
type NoticeLists interface {
	ListAttempts(
		ctx context.Context, consumer string, events []storage.ID,
	) (map[storage.ID]inboxstore.ReadAttemptsResult, error)
}

// Retries reads a hold's first message and the time of its next retry. Both are zero if there is
// no such hold.
type Retries interface {
	ReadRetry(
		ctx context.Context, consumer string, hold storage.ID,
	) (head int64, at time.Time, _ error)
}

// SemiSync reads MySQL's settings and counters of semi-synchronous replication.
type SemiSync interface {
	ReadSemiSync(context.Context) (map[string]string, error)
}

// Waiting reads a consumer's waiting messages and replays.
type Waiting interface {
	ReadWaiting(context.Context, inboxstore.ReadWaitingParams) (inboxstore.ReadWaitingResult, error)
}

// WriteLock reports whether other transactions keep SQLite's write lock until a deadline.
type WriteLock interface{ IsLockKept(context.Context) bool }

// Of returns the optional interfaces of a store, which may be nil.
func Of(store any) (s Store) {
	s.Catalogue, _ = store.(Catalogue)
	s.Claims, _ = store.(Claims)
	s.Indexes, _ = store.(Indexes)
	s.Notices, _ = store.(Notices)
	s.NoticeLists, _ = store.(NoticeLists)
	s.Retries, _ = store.(Retries)
	s.SemiSync, _ = store.(SemiSync)
	s.Waiting, _ = store.(Waiting)
	s.WriteLock, _ = store.(WriteLock)
	return s
}

// Consumers returns the catalogue's consumers, or nil if the store does not declare them.
func (s Store) Consumers() []binding.Consumer {
	if s.Catalogue == nil {
		return nil
	}
	return s.Catalogue.DeclaredHandlers().Consumers
}

package outbox

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Many is the former name of CopyThreshold.
//
// Deprecated: Use [CopyThreshold].
const Many = CopyThreshold

// ErrLeaseLost is the former name of storage.ErrLeaseLost.
//
// Deprecated: Use [storage.ErrLeaseLost].
var ErrLeaseLost = storage.ErrLeaseLost

// Store is the former name of storage.Store.
//
// Deprecated: Use [storage.Store].
type Store = storage.Store

// Doorbell is the former name of storage.Doorbell.
//
// Deprecated: Use [storage.Doorbell].
type Doorbell = storage.Doorbell

// DeadLetter is the former name of storage.DeadLetter.
//
// Deprecated: Use [storage.DeadLetter].
type DeadLetter = storage.DeadLetter

// Position is the former name of storage.Position.
//
// Deprecated: Use [storage.Position].
type Position = storage.Position

// DeadLetters lists, replays and discards dead letters.
//
// Deprecated: Use [storage.Operator].
type DeadLetters interface {
	ListDead(ctx context.Context, limit int) ([]storage.DeadLetter, error)
	Replay(ctx context.Context, ids ...ID) (int, error)
	Discard(ctx context.Context, ids ...ID) (int, error)
}

// Announce wakes the relays of other processes after each enqueue, until ctx ends.
//
// Deprecated: Use [ForwardWakeups].
func Announce(ctx context.Context, store storage.Store) { ForwardWakeups(ctx, store) }

// TypeName returns name@version.
//
// Deprecated: Use [storage.TypeName].
func TypeName(name string, version int) string { return storage.TypeName(name, version) }

// ParseTypeName splits name@version.
//
// Deprecated: Use [storage.ParseTypeName].
func ParseTypeName(s string) (name string, version int, err error) {
	return storage.ParseTypeName(s)
}

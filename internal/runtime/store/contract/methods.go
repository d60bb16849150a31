package contract

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/binding"
)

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

// StoreList keeps the names of a service's stores.
type StoreList interface {
	ReadStoreList(context.Context) (names []string, since int64, age time.Duration, _ error)
	SaveStoreList(ctx context.Context, names []string, since int64) error
}

// Renamer replaces a store's name.
type Renamer interface {
	RenameStore(ctx context.Context, name string) error
}

// Delays makes a delayed event due, for package servicetest.
type Delays interface {
	EndDelay(context.Context, storage.EventStatus) error
}

// Holds lists the keys whose messages wait.
type Holds interface {
	ListHolds(context.Context, inboxstore.ListHoldsParams) (inboxstore.ListHoldsResult, error)
}

// LoneMessages has the statements with which an inbox retries and replays many keys together.
type LoneMessages[Tx any] interface {
	// ReadLoneMessages returns the lone messages among those with the given numbers. It leaves out
	// the payloads that exceed maxPayload.
	ReadLoneMessages(
		ctx context.Context, tx Tx, numbers []int64, maxPayload int,
	) ([]inboxstore.DeadMessage, error)
	// LockHolds locks and returns those of the holds that exist and are not locked already.
	LockHolds(
		ctx context.Context, tx Tx, consumer string, ids []storage.ID,
	) ([]inboxstore.Hold, error)
	// LeaseHolds makes locked holds due after d, and raises their Failures to at least one.
	LeaseHolds(ctx context.Context, tx Tx, consumer string, ids []storage.ID, d time.Duration) error
	// DeleteHolds deletes locked holds.
	DeleteHolds(ctx context.Context, tx Tx, consumer string, ids []storage.ID) error
	// BeginReplays is MarkReplay for requested replays that are not locked. It returns the numbers
	// of those that it has taken.
	BeginReplays(ctx context.Context, tx Tx, numbers []int64, text string) ([]int64, error)
	// ListAttempts is ReadAttempts for version 0 of several events.
	ListAttempts(
		ctx context.Context, consumer string, events []storage.ID,
	) (map[storage.ID]inboxstore.ReadAttemptsResult, error)
}

// KeyExpiries reads and changes the expiry of idempotency keys.
type KeyExpiries interface {
	// ReadKeyExpiry returns the key with this id, if it exists.
	ReadKeyExpiry(ctx context.Context, id []byte) ([]keystore.KeyExpiry, error)
	// ListKeyExpiries returns the first keys that expire between two times.
	ListKeyExpiries(
		ctx context.Context, from, to time.Time, limit int,
	) ([]keystore.KeyExpiry, error)
	// SetKeyExpiries updates the keys that have not changed since they were read.
	SetKeyExpiries(ctx context.Context, keys []keystore.KeyExpiry) error
}

// HeldKeys is a store that can keep an idempotency key for as long as a job lasts.
type HeldKeys interface {
	Jobs
	KeyExpiries
}

// RecentKeys deletes the keys that have just expired, on an engine with snapshots.
type RecentKeys interface {
	SweepRecentKeys(ctx context.Context, within time.Duration, limit int) (int, error)
}

// Watched reports whether a MySQL pool's connections come from innodb.Watch.
type Watched interface{ IsWatched(context.Context) bool }

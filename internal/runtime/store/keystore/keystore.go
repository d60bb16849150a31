// Package keystore says what idempotent endpoints need of a database, and has the values that they
// exchange.
package keystore

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Record is a stored key.
type Record struct {
	Fingerprint, Response []byte
	Live                  bool // the row exists and has not expired
	IsCopy                bool // the row repeats a tenant's key under its shared id
}

// AnswersEveryTenant reports whether a row with a shared id is replayed. It is if the replica that
// stored it did not separate tenants, because its tenant is then unknown.
func (r Record) AnswersEveryTenant() bool { return r.Live && !r.IsCopy }

// KeyExpiry is the expiry of a stored key.
type KeyExpiry struct {
	ID       []byte
	Endpoint string
	At, Next time.Time // SetKeyExpiries changes At to Next
}

// ClaimParams are the parameters of Store.ClaimKey.
type ClaimParams struct {
	ID []byte
	// SharedID is nil unless ID belongs to one tenant. It is the id that the key has on a replica
	// which does not separate tenants. The claim then excludes such replicas, may have the record
	// that one of them stored, and stores a copy for them unless another tenant has the shared id.
	SharedID []byte
	Endpoint string
	TTL      time.Duration // counted from the insert
	Idle     time.Duration // after which the database should end a silent transaction
	Run      func(Claim) error
	Options  storage.TxOptions
	// ErrTxEnded is the result of the handler's Commit, on engines that can refuse the commit.
	ErrTxEnded error
	// Placeholder returns the record that retries get if the handler commits, on engines that
	// cannot prevent that.
	Placeholder func() Record
}

// Claim is a transaction that has tried to lock a key. Undo and Insert return inbox.ErrTxEnded if
// the handler has ended the transaction.
type Claim struct {
	Record
	Tx     any
	Locked bool
	// DeleteExpired deletes the key's row if it has expired.
	DeleteExpired func() error
	// Undo rolls back all writes and keeps the lock.
	Undo func() error
	// Insert stores the key, and reports false if a row exists. It comes last, and may commit.
	Insert func(Record) (bool, error)
	// ClaimCopy tries the lock of ClaimParams.SharedID in the same transaction. Each engine
	// provides it for package sqlstore, which calls it at most once, before any other function.
	ClaimCopy func() (CopyClaim, error)
}

// CopyClaim is the claim of a shared id. Only IsAnnounced may be used unless it is Locked.
type CopyClaim struct {
	Record
	Locked bool
	// Announce takes a second lock, which tells other tenants that the first is not held by one of
	// their own requests. Claim.Undo keeps both locks.
	Announce func() error
	// IsAnnounced reports whether another transaction has called Announce. If none has, the caller
	// must roll back, since it may delay the next call of Announce.
	IsAnnounced func() (bool, error)
	// DeleteExpired deletes the row if it has expired.
	DeleteExpired func() error
	// Insert stores the copy. A row that exists makes either it or Claim.Insert report false.
	Insert func(Record) (bool, error)
}

// Store keeps idempotency keys.
type Store interface {
	// SweepKeys deletes up to limit expired keys, skipping locked ones, and returns their number.
	SweepKeys(ctx context.Context, limit int) (int, error)
	// ReadKey returns a key's row, or the zero Record. It takes no lock.
	ReadKey(ctx context.Context, id []byte) (Record, error)
	// ClaimKey begins a transaction, tries the key's lock, then reads the key and calls p.Run. It
	// commits if Run returns nil. It may pass a live record to Run without a transaction.
	ClaimKey(ctx context.Context, p ClaimParams) error

	// ReadKeyExpiry returns the key with this id, if it exists.
	ReadKeyExpiry(ctx context.Context, id []byte) ([]KeyExpiry, error)
	// ListKeyExpiries returns the first keys that expire between two times.
	ListKeyExpiries(
		ctx context.Context, from, to time.Time, limit int,
	) ([]KeyExpiry, error)
	// SetKeyExpiries updates the keys that have not changed since they were read.
	SetKeyExpiries(ctx context.Context, keys []KeyExpiry) error
}

// RecentKeys deletes the keys that have just expired, on an engine with snapshots.
type RecentKeys interface {
	SweepRecentKeys(ctx context.Context, within time.Duration, limit int) (int, error)
}

// Requests holds the state of a store's endpoints within the process. The zero value is ready for
// use.
type Requests struct {
	Running     sync.Map // the ids of running requests
	Created     atomic.Int64
	LastSweep   atomic.Int64 // in Unix seconds
	LastFull    atomic.Int64 // the same, for the last one that read the index from its start
	SweepFailed atomic.Bool
}

// Package keystore is the contract between idempotent endpoints and the database adapters. The
// adapters depend on this package, so that a service without endpoints does not import their code.
//
// Programs use these types through their aliases in package idempotency.
package keystore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Record is a stored key.
type Record struct {
	Fingerprint, Response []byte
	Live                  bool // the row exists and has not expired
}

// KeyExpiry is the expiry of a stored key.
type KeyExpiry struct {
	ID       []byte
	Endpoint string
	At, Next time.Time // SetKeyExpiries changes At to Next
}

// Sweeper deletes expired keys.
type Sweeper interface {
	// SweepKeys deletes up to limit expired keys, skipping locked ones, and returns their number.
	SweepKeys(ctx context.Context, limit int) (int, error)
}

// ClaimParams are the parameters of idempotency.Store.ClaimKey.
type ClaimParams[Tx any] struct {
	ID       []byte
	Endpoint string
	TTL      time.Duration // counted from the insert
	Idle     time.Duration // after which the database should end a silent transaction
	Run      func(Claim[Tx]) error
	Options  storage.TxOptions
	// ErrTxEnded is the result of the handler's Commit, on engines that can refuse the commit.
	ErrTxEnded error
	// Placeholder returns the record that retries get if the handler commits, on engines that
	// cannot prevent that.
	Placeholder func() Record
}

// Claim is a transaction that has tried to lock a key. Undo and Insert return inbox.ErrTxEnded if
// the handler has ended the transaction.
type Claim[Tx any] struct {
	Record
	Tx     Tx
	Locked bool
	// DeleteExpired deletes the key's row if it has expired.
	DeleteExpired func() error
	// Undo rolls back all writes and keeps the lock.
	Undo func() error
	// Insert stores the key, and reports false if a row exists. It comes last, and may commit.
	Insert func(Record) (bool, error)
}

// Store keeps idempotency keys.
type Store[Tx any] interface {
	Sweeper
	// ReadKey returns a key's row, or the zero Record. It takes no lock.
	ReadKey(ctx context.Context, id []byte) (Record, error)
	// ClaimKey begins a transaction, tries the key's lock, then reads the key and calls p.Run. It
	// commits if Run returns nil. It may pass a live record to Run without a transaction.
	ClaimKey(ctx context.Context, p ClaimParams[Tx]) error
	Doorbell() *storage.Doorbell
}

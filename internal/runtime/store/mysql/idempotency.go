package mysql

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

func (s *engine) HandlerMayQueue() bool { return s.server.Busy() }

func (s *engine) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	p.Options.Idle = p.Idle
	locked := false
	run := func(untyped any) (err error) {
		tx := untyped.(*sql.Tx)
		if locked, err = s.tryKeyLock(ctx, tx, p.ID); !locked {
			return s.failed("lock the key", err)
		}

		key := s.keyQueries(ctx, tx, p, p.ID)
		key.Undo = func() error { return innodb.UndoHandler(ctx, tx) }
		claim, err := key.Claim(tx)
		if err != nil {
			return err
		}
		claim.ClaimCopy = func() (keystore.CopyClaim, error) { return s.claimCopy(ctx, tx, p, key) }
		return p.Run(claim)
	}
	err := s.server.InTx(ctx, inboxstore.InTxParams[any]{Options: p.Options, Run: run})
	if err != nil || locked {
		return err
	}
	// At SERIALIZABLE, a read in the transaction would wait for the running request.
	r, err := s.ReadKeyForReplay(ctx, p.ID)
	if err != nil {
		return err
	}
	return p.Run(keystore.Claim{Record: r})
}

func (s *engine) tryKeyLock(ctx context.Context, tx *sql.Tx, id []byte) (bool, error) {
	n, err := s.queriesOn(tx).TryLock(ctx,
		queries.TryLockParams{LockName: fmt.Sprintf("key %x", id)})
	return n == 1, err
}

func (s *engine) keyQueries(
	ctx context.Context, tx *sql.Tx, p keystore.ClaimParams, id []byte,
) *portable.Key {
	key := s.KeyQueries(ctx, s.queriesOn(tx), p, id)
	// The handler may follow this read, and must not inherit its snapshot.
	key.Read = func() (r keystore.Record, err error) {
		err = s.readAside(ctx, tx, func(ctx context.Context, db *operations) (err error) {
			r, err = s.ReadKey(ctx, db, id)
			return err
		})
		return r, err
	}
	return key
}

// claimCopy implements keystore.Claim.ClaimCopy.
func (s *engine) claimCopy(
	ctx context.Context, tx *sql.Tx, p keystore.ClaimParams, own *portable.Key,
) (shared keystore.CopyClaim, _ error) {
	locked, err := s.tryKeyLock(ctx, tx, p.SharedID)
	if locked {
		shared, err = own.ClaimCopy(s.keyQueries(ctx, tx, p, p.SharedID))
	}

	db, lockName := s.queriesOn(tx), hex.EncodeToString(p.SharedID)
	shared.Announce = func() error { return db.AnnounceCopy(ctx, lockName) }
	shared.IsAnnounced = func() (bool, error) {
		n, err := db.IsCopyAnnounced(ctx, lockName)
		return n == 1, err
	}
	return shared, err
}

// ReadKeyForReplay reads a key without its lock. The request that holds the lock may have a commit
// that is visible but not yet on the disk, so a response is flushed before it is replayed.
func (s *engine) ReadKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	r, err := s.ReadKey(ctx, s.db, id)
	if err == nil && r.Live && s.server.ShowsUnflushed() {
		err = s.failed("flush the log", s.db.FlushLog(ctx))
	}
	return r, err
}

func (db *operations) AddKey(ctx context.Context, q query.InsertKeyParams) (bool, error) {
	err := db.InsertKey(ctx, q)
	if innodb.IsDuplicate(err) {
		return false, nil
	}
	return err == nil, err
}

// SweepRecentKeys implements keystore.RecentKeys.
func (s *engine) SweepRecentKeys(
	ctx context.Context, within time.Duration, limit int,
) (int, error) {
	var n int64
	q := queries.SweepRecentKeysParams{WithinUs: within.Microseconds(), Count: int64(limit)}
	err := s.write(ctx, func(db *operations) (err error) {
		n, err = db.SweepRecentKeys(ctx, q)
		return err
	})
	if err != nil {
		return 0, s.failed("idempotency: sweep", err)
	}
	return int(n), nil
}

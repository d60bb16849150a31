package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
)

func (s *Store) handlerMayQueue() bool { return s.server.Busy() }

func (s *Store) claimKey(ctx context.Context, p keyParams) error {
	p.Options.Idle = p.Idle
	locked := false
	run := func(tx *sql.Tx) error {
		db := s.queriesOn(tx)
		n, err := db.TryLock(ctx, outboxdb.TryLockParams{LockName: fmt.Sprintf("key %x", p.ID)})
		locked = n == 1
		if !locked {
			return s.failed("lock the key", err)
		}
		key := s.keyQueries(ctx, db, p)
		key.Read = func() (keystore.Record, error) { // the handler follows if the key has expired
			return s.readAside(ctx, db,
				func(ctx context.Context, db *queries) (keystore.Record, error) {
					return s.keyRecord(db.ReadKey(ctx, p.ID))
				})
		}
		key.Undo = func() error { return innodb.UndoHandler(ctx, tx) }
		return key.Claim(tx, p)
	}
	err := s.server.InTx(ctx, inboxstore.InTxParams[*sql.Tx]{Options: p.Options, Run: run})
	if err != nil || locked {
		return err
	}
	// At SERIALIZABLE, a read in the transaction would wait for the running request.
	r, err := s.readKeyForReplay(ctx, p.ID)
	if err != nil {
		return err
	}
	return p.Run(keystore.Claim[*sql.Tx]{Record: r})
}

// readKeyForReplay reads a key without its lock. The request that holds the lock may have a commit
// that is visible but not yet on the disk, so a response is flushed before it is replayed.
func (s *Store) readKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	r, err := s.keyRecord(s.db.ReadKey(ctx, id))
	if err == nil && r.Live && s.server.ShowsUnflushed() {
		err = s.failed("flush the log", s.db.FlushLog(ctx))
	}
	return r, err
}

func insertKey(ctx context.Context, db *queries, q outboxdb.InsertKeyParams) (bool, error) {
	err := db.InsertKey(ctx, q)
	if innodb.IsDuplicate(err) {
		return false, nil
	}
	return err == nil, err
}

// SweepRecentKeys is SweepKeys for the keys that expired within the given time.
func (s Keys[Tx]) SweepRecentKeys(
	ctx context.Context, within time.Duration, limit int,
) (int, error) {
	n, err := s.change(ctx, (*queries).SweepRecentKeys,
		outboxdb.SweepRecentKeysParams{WithinUs: within.Microseconds(), Count: toInt(limit)})
	return int(n), s.failed("idempotency: sweep", err)
}

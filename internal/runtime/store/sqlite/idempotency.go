package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
)

// readKeyForReplay reads a key without its lock.
func (s *Store) readKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	return s.keyRecord(s.db.ReadKey(ctx, id))
}

func (s *Store) handlerMayQueue() bool { return true }

// claimKey needs no lock on the key, since the transaction holds the only write lock.
func (s *Store) claimKey(ctx context.Context, p keyParams) error {
	run := func(tx *sql.Tx) error {
		key := s.keyQueries(ctx, s.queriesOn(tx), p)
		key.Undo = func() error { return s.file.UndoHandler(ctx, tx) }
		key.Check = func() error { return s.file.CheckHandlerTx(ctx, tx) }
		return key.Claim(tx, p)
	}
	return s.file.InTx(ctx, inboxstore.InTxParams[*sql.Tx]{Options: p.Options, Run: run})
}

func insertKey(ctx context.Context, db *queries, q outboxdb.InsertKeyParams) (bool, error) {
	n, err := db.InsertKey(ctx, q)
	return n == 1, err
}

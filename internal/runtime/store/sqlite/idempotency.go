package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

func (s *engine) ReadKeyForReplay(ctx context.Context, id []byte) (keystore.Record, error) {
	return s.ReadKey(ctx, s.db, id)
}

func (s *engine) HandlerMayQueue() bool { return true }

// ClaimKey needs no lock on the key, since the transaction holds the only write lock.
func (s *engine) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	run := func(untyped any) error {
		tx := untyped.(*sql.Tx)
		db := s.queriesOn(tx)
		key := s.KeyQueries(ctx, db, p, p.ID)
		key.Undo = func() error { return s.file.UndoHandler(ctx, tx) }
		key.Check = func() error { return s.file.CheckHandlerTx(ctx, tx) }
		claim, err := key.Claim(tx)
		if err != nil {
			return err
		}

		claim.ClaimCopy = func() (keystore.CopyClaim, error) {
			shared, err := key.ClaimCopy(s.KeyQueries(ctx, db, p, p.SharedID))
			shared.Announce = func() error { return nil }
			return shared, err
		}
		return p.Run(claim)
	}
	return s.file.InTx(ctx, inboxstore.InTxParams[any]{Options: p.Options, Run: run})
}

func (db *operations) AddKey(ctx context.Context, q query.InsertKeyParams) (bool, error) {
	n, err := db.InsertKey(ctx, q)
	return n == 1, err
}

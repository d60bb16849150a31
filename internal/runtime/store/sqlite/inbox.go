package sqlite

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
)

// claimEvent never finds an event in flight, since the transaction holds the only write lock.
func (s *Store) claimEvent(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (inboxstore.Claim, error) {
	q := outboxdb.ClaimEventParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Service: s.settings.Service,
	}
	if n, err := db.ClaimEvent(ctx, q); err != nil || n == 1 {
		return inboxstore.ClaimFresh, err
	}
	return inboxstore.ClaimDuplicate, s.checkTables(ctx, db) // unsuitable tables also yield no row
}

func (s *Store) claimUnheld(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (bool, error) {
	n, err := db.ClaimUnheld(ctx, outboxdb.ClaimUnheldParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Hold: toID(p.Hold),
		Service: s.settings.Service,
	})
	if err != nil {
		err = cmp.Or(s.checkTables(ctx, db), err)
	}
	return n == 1, err
}

func (s *Store) nextHandler(ctx context.Context, tx *sql.Tx) error {
	return s.file.NextHandler(ctx, tx)
}

func (s *Store) inTx(ctx context.Context, p inboxstore.InTxParams[*sql.Tx]) error {
	return s.file.InTx(ctx, p)
}

func (*Store) beginBatch(
	_ context.Context, _ *sql.Tx, _ inboxstore.BeginBatchParams, next claimFunc,
) (claimFunc, error) {
	return next, nil
}

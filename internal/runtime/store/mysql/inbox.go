package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
)

// claimLock names the lock of a claim. innodb.BeginBatch takes the same locks.
const claimLock = "inbox %x %s"

func (s *Store) claimEvent(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (inboxstore.Claim, error) {
	if err := s.checkBeforeClaim(ctx, db); err != nil {
		return 0, err
	}
	q := outboxdb.ClaimEventParams{Consumer: p.Consumer, EventID: toID(p.Event)}
	q.LockName = fmt.Sprintf(claimLock, q.EventID, q.Consumer)
	switch n, err := db.ClaimEvent(ctx, q); {
	case innodb.IsDuplicate(err):
		return inboxstore.ClaimDuplicate, nil
	case err != nil || n == 1:
		return inboxstore.ClaimFresh, err
	}
	return inboxstore.ClaimInFlight, nil
}

// checkBeforeClaim checks the tables' versions and owner. The claim itself must not read the owner.
// Above READ COMMITTED it would lock that row, which the relay updates, until the handler ends.
func (s *Store) checkBeforeClaim(ctx context.Context, db *queries) error {
	return s.checked.Do(func() error {
		_, err := s.readAside(ctx, db, func(ctx context.Context, db *queries) (any, error) {
			return nil, s.checkTables(ctx, db)
		})
		return err
	})
}

func (s *Store) claimUnheld(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (bool, error) {
	if err := s.checkBeforeClaim(ctx, db); err != nil {
		return false, err
	}
	if held, known := s.isHeld(ctx, db, p); held {
		return false, nil
	} else if known {
		claim, err := s.claimEvent(ctx, db, p)
		return err == nil && claim == inboxstore.ClaimFresh, err
	}
	q := outboxdb.ClaimUnheldParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Hold: toID(p.Hold),
	}
	q.LockName = fmt.Sprintf(claimLock, q.EventID, q.Consumer)
	n, err := db.ClaimUnheld(ctx, q)
	if innodb.IsDuplicate(err) {
		return false, nil
	}
	return n == 1, err
}

// isHeld reads a hold on another connection if db is above READ COMMITTED, where ClaimUnheld would
// lock the gap of a missing hold. A hold commits before its key's next message is delivered.
func (s *Store) isHeld(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (held, known bool) {
	if !innodb.MayHaveSnapshot(db.conn.Querier) {
		return false, false
	}
	return s.server.HasHold(ctx, p.Consumer, p.Hold)
}

func (s *Store) beginBatch(
	ctx context.Context, tx *sql.Tx, p inboxstore.BeginBatchParams, next claimFunc,
) (claimFunc, error) {
	if err := s.checkBeforeClaim(ctx, s.queriesOn(tx)); err != nil {
		return next, err
	}
	return innodb.BeginBatch(ctx, tx, p, next)
}

func (s *Store) nextHandler(ctx context.Context, tx *sql.Tx) error {
	return innodb.CheckHandler(ctx, tx)
}

// RedispatchCaused reads first, since an UPDATE by cause would wait for uncommitted events.
func (db *queries) RedispatchCaused(ctx context.Context, cause []byte) (int64, error) {
	seqs, err := db.FindCaused(ctx, cause)
	if len(seqs) == 0 {
		return 0, err
	}
	return db.Redispatch(ctx, seqs)
}

func (db *queries) CountFailure(ctx context.Context, q outboxdb.CountFailureParams) (int64, error) {
	if err := db.Queries.CountFailure(ctx, q); err != nil {
		return 0, err
	}
	rows, err := db.ReadAttempts(ctx, outboxdb.ReadAttemptsParams(q))
	if len(rows) == 0 {
		return 0, cmp.Or(err, sql.ErrNoRows)
	}
	return rows[0].Attempts, nil
}

func (db *queries) BeginAttempt(ctx context.Context, q outboxdb.BeginAttemptParams) (int64, error) {
	row := outboxdb.LockAttemptsParams{Consumer: q.Consumer, EventID: q.EventID, Version: q.Version}
	if err := db.LockAttempts(ctx, row); err != nil {
		return 0, err
	}
	return db.Queries.BeginAttempt(ctx, q)
}

func (s *Store) inTx(ctx context.Context, p inboxstore.InTxParams[*sql.Tx]) error {
	return s.server.InTx(ctx, p)
}

func (db *queries) ListDeadMessages(
	ctx context.Context, q outboxdb.ListDeadMessagesParams,
) ([]*outboxdb.ListDeadMessagesRow, error) {
	q.AnyID = toBool(len(q.Ids) == 0)
	return db.Queries.ListDeadMessages(ctx, q)
}

func (db *queries) CountDeadMessages(
	ctx context.Context, q outboxdb.CountDeadMessagesParams,
) ([]*outboxdb.CountDeadMessagesRow, error) {
	q.AnyID, q.Count = toBool(len(q.Ids) == 0), q.Most
	return db.Queries.CountDeadMessages(ctx, q)
}

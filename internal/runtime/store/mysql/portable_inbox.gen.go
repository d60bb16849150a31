// Code generated from ../sqlite/portable_inbox.go. DO NOT EDIT.

package mysql

import (
	"context"
	"database/sql"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// ClaimSet implements inbox.Store. This engine claims the events of a set one by one.
func (Inbox[Tx]) ClaimSet(
	context.Context, Tx, inboxstore.ClaimSetParams,
) (inboxstore.ClaimSetResult, error) {
	return inboxstore.ClaimSetResult{}, storage.ErrUnsupported
}

// endOfChunk returns the chunk's last id, or the zero ID if fewer rows remain.
func endOfChunk(db *queries, ctx context.Context, q outboxdb.EndOfChunkParams) (outbox.ID, error) {
	last, err := db.EndOfChunk(ctx, q)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return fromID(last), err
}

func (s *Store) forget(
	ctx context.Context, p inboxstore.ForgetParams,
) (inboxstore.ForgetResult, error) {
	return s.forgetInOrder(ctx, p)
}

func discardDeadMessages(
	db *queries, ctx context.Context, q outboxdb.DiscardDeadMessagesParams,
) (int64, error) {
	if err := db.CountDeadAsHandled(ctx, outboxdb.CountDeadAsHandledParams(q)); err != nil {
		return 0, err
	}
	return db.DiscardDeadMessages(ctx, q)
}

// BeginBatch implements inbox.Store.
func (s Inbox[Tx]) BeginBatch(
	ctx context.Context, tx Tx, p inboxstore.BeginBatchParams,
) (inboxstore.BeginBatchResult, error) {
	next := func(ctx context.Context, p inboxstore.ClaimParams) (bool, error) {
		if err := s.nextHandler(ctx, tx); err != nil {
			return false, err
		}
		if p.Hold != (outbox.ID{}) {
			return s.claimUnheld(ctx, s.queriesIn(tx), p)
		}
		r, err := s.Claim(ctx, tx, p)
		return err == nil && r.Claim == inboxstore.ClaimFresh, err
	}
	next, err := s.beginBatch(ctx, tx, p, next)
	return inboxstore.BeginBatchResult{Next: next, Unlimited: true}, err
}

// claimFunc claims the next event of a batch, and reports whether the claim is fresh.
type claimFunc = func(context.Context, inboxstore.ClaimParams) (bool, error)

// claimStored returns no state, because this engine cannot read one in the claim's round trip.
func (*Store) claimStored(
	context.Context, *sql.Tx, inboxstore.ClaimParams,
) (*inboxstore.DeadMessage, error) {
	return nil, nil
}

package postgres

import (
	"cmp"
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// claimEvent tries the common case first: an event that the consumer has not handled yet.
func (s *Store) claimEvent(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (inboxstore.Claim, error) {
	if err := s.checkRegularly(ctx, db); err != nil {
		return 0, err
	}
	n, err := db.ClaimFresh(ctx, s.freshClaim(p))
	if err != nil || n == 1 {
		return inboxstore.ClaimFresh, err
	}
	c, err := db.ClaimEvent(ctx, outboxdb.ClaimEventParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Service: s.settings.Service,
	})
	switch err := cmp.Or(err, adapter.CheckOwner(c.Service, s.settings.Service)); {
	case err != nil:
		return 0, err
	case !c.Locked:
		return inboxstore.ClaimInFlight, nil
	case c.Fresh:
		return inboxstore.ClaimFresh, nil
	}
	return inboxstore.ClaimDuplicate, nil
}

func (s *Store) freshClaim(p inboxstore.ClaimParams) outboxdb.ClaimFreshParams {
	return outboxdb.ClaimFreshParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Service: s.settings.Service,
	}
}

func (s *Store) claimUnheld(
	ctx context.Context, db *queries, p inboxstore.ClaimParams,
) (bool, error) {
	if err := s.checkRegularly(ctx, db); err != nil {
		return false, err
	}
	n, err := db.ClaimUnheld(ctx, outboxdb.ClaimUnheldParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Hold: toID(p.Hold),
		Service: s.settings.Service,
	})
	return n == 1, err
}

func (s *Store) claimStored(
	ctx context.Context, tx transaction, p inboxstore.ClaimParams,
) (*inboxstore.DeadMessage, error) {
	return s.pool.claimStored(ctx, tx, p)
}

// ClaimSet implements inbox.Store.
func (s Inbox[Tx]) ClaimSet(
	ctx context.Context, tx Tx, p inboxstore.ClaimSetParams,
) (result inboxstore.ClaimSetResult, err error) {
	db := s.queriesIn(tx)
	if err := s.checkRegularly(ctx, db); err != nil {
		return result, err
	}
	q := outboxdb.ClaimSetParams{Consumer: p.Consumer, Service: s.settings.Service}
	for _, e := range p.Events {
		q.EventIds, q.Holds = append(q.EventIds, e.Event.String()), append(q.Holds, e.Hold.String())
	}
	rows, err := db.ClaimSet(ctx, q)
	result.Claims = make(map[outbox.ID]inboxstore.Claim, len(rows))
	var duplicates []outbox.ID
	for _, r := range rows {
		id := fromID(r.ID)
		result.Claims[id] = inboxstore.ClaimFresh
		if !r.Fresh {
			result.Claims[id], duplicates = inboxstore.ClaimDuplicate, append(duplicates, id)
		}
	}
	if err != nil || len(duplicates) == 0 {
		return result, s.failed("inbox: claim", err)
	}
	n, err := db.RedispatchSet(ctx, toIDs(duplicates))
	result.Due = int(n)
	return result, s.failed("inbox: redispatch", err)
}

// BeginBatch implements inbox.Store.
func (s Inbox[Tx]) BeginBatch(
	ctx context.Context, tx Tx, p inboxstore.BeginBatchParams,
) (result inboxstore.BeginBatchResult, err error) {
	if err := s.checkRegularly(ctx, s.queriesIn(tx)); err != nil {
		return result, err
	}
	return s.pool.beginBatch(ctx, tx, p)
}

// endOfChunk returns the chunk's last id, or the zero ID if fewer rows remain.
func endOfChunk(db *queries, ctx context.Context, q outboxdb.EndOfChunkParams) (outbox.ID, error) {
	found, err := db.EndOfChunk(ctx, q)
	return fromID(cmp.Or(found...)), err
}

// forget reads consecutive pages if it may, since records of the same age are stored together.
func (s *Store) forget(
	ctx context.Context, p inboxstore.ForgetParams,
) (result inboxstore.ForgetResult, err error) {
	if !p.AnyOrder {
		return s.forgetInOrder(ctx, p)
	}
	first, end, next := adapter.Pages(p.After, p.Limit)
	// The horizon includes the records that may expire before the deletion.
	rows, err := s.db.SurveyInboxPages(ctx, outboxdb.SurveyInboxPagesParams{
		Consumer: p.Consumer, FirstRow: first, EndRow: end,
		RetentionUs: (p.Retention - time.Minute).Microseconds(),
	})
	if err != nil {
		return result, err
	}
	found := rows[0]
	result.Examined = int(found.Events)
	if found.More {
		result.Next, result.Random = next, adapter.RandomPage(found.Pages)
	}
	if found.Expired == 0 {
		return result, nil
	}
	if err := adapter.UnlessDenied(s.db.AdvanceHorizon(ctx,
		outboxdb.AdvanceHorizonParams{Consumer: p.Consumer, HandledAt: found.Newest})); err != nil {
		return result, err
	}
	n, err := s.db.ForgetInboxPages(ctx, outboxdb.ForgetInboxPagesParams{
		Consumer: p.Consumer, FirstRow: first, EndRow: end, Newest: found.Newest,
		RetentionUs: p.Retention.Microseconds(), Service: s.settings.Service,
	})
	result.Forgotten = int(n)
	return result, err
}

var discardDeadMessages = (*queries).DiscardDeadMessages

func (s *Store) checkRegularly(ctx context.Context, db *queries) error {
	return s.checked.Do(func() error { return s.checkMigrated(ctx, db) })
}

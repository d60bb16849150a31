// Code generated from ../postgres/shared_inbox.go. DO NOT EDIT.

package mysql

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Inbox is the part that the store of a catalogue with consumers embeds.
type Inbox[Tx transaction] struct{ *Outbox[Tx] }

// InTx implements inbox.Store.
func (s Inbox[Tx]) InTx(
	ctx context.Context, p inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	return inboxstore.InTxResult{}, s.driver.inTx(ctx, p)
}

// Claim implements inbox.Store.
func (s Inbox[Tx]) Claim(
	ctx context.Context, tx Tx, p inboxstore.ClaimParams,
) (inboxstore.ClaimResult, error) {
	db, keyed := s.queriesIn(tx), p.Hold != outbox.ID{}
	if p.Stored != 0 && !keyed {
		if state, err := s.claimStored(ctx, tx, p); err != nil || state != nil {
			fresh := inboxstore.ClaimResult{Claim: inboxstore.ClaimFresh, Stored: state}
			return fresh, s.failed("inbox: claim", err)
		}
	}
	if keyed {
		if fresh, err := s.claimUnheld(ctx, db, p); err != nil || fresh {
			return inboxstore.ClaimResult{Claim: inboxstore.ClaimFresh},
				s.failed("inbox: claim", err)
		}
	}
	claim, err := s.claimEvent(ctx, db, p)
	if keyed && claim == inboxstore.ClaimFresh {
		claim = inboxstore.ClaimHeld
	}
	return inboxstore.ClaimResult{Claim: claim}, s.failed("inbox: claim", err)
}

// Handled implements inbox.Store.
func (s Inbox[Tx]) Handled(
	ctx context.Context, p inboxstore.HandledParams,
) (inboxstore.HandledResult, error) {
	discarded, err := s.db.FindInboxRecord(ctx,
		outboxdb.FindInboxRecordParams{Consumer: p.Consumer, EventID: toID(p.Event)})
	result := inboxstore.HandledResult{Handled: len(discarded) > 0}
	result.Discarded = result.Handled && fromBool(discarded[0])
	return result, s.failed("inbox: look for an earlier delivery", err)
}

// Redispatch implements inbox.Store.
func (s Inbox[Tx]) Redispatch(
	ctx context.Context, tx Tx, p inboxstore.RedispatchParams,
) (inboxstore.RedispatchResult, error) {
	n, err := s.queriesIn(tx).RedispatchCaused(ctx, toID(p.Causation))
	return inboxstore.RedispatchResult{Due: int(n)}, s.failed("inbox: redispatch", err)
}

// CountFailure implements inbox.Store.
func (s Inbox[Tx]) CountFailure(
	ctx context.Context, tx Tx, p inboxstore.CountFailureParams,
) (inboxstore.CountFailureResult, error) {
	n, err := s.queriesIn(tx).CountFailure(ctx, outboxdb.CountFailureParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Version: toInt(p.Version),
	})
	return inboxstore.CountFailureResult{Attempts: int32(n)},
		s.failed("inbox: count a failure", err)
}

// BeginAttempt implements inbox.Store.
func (s Inbox[Tx]) BeginAttempt(
	ctx context.Context, p inboxstore.BeginAttemptParams,
) (inboxstore.BeginAttemptResult, error) {
	n, err := s.change(ctx, (*queries).BeginAttempt, outboxdb.BeginAttemptParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Version: toInt(p.Version),
		Below: toInt(p.Below),
	})
	return inboxstore.BeginAttemptResult{Begun: n == 1}, s.failed("inbox: begin an attempt", err)
}

// EndAttempt implements inbox.Store.
func (s Inbox[Tx]) EndAttempt(
	ctx context.Context, tx Tx, p inboxstore.EndAttemptParams,
) (inboxstore.EndAttemptResult, error) {
	err := s.queriesIn(tx).EndAttempt(ctx, outboxdb.EndAttemptParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Version: toInt(p.Version),
	})
	return inboxstore.EndAttemptResult{}, s.failed("inbox: end an attempt", err)
}

// ReadAttempts implements inbox.Store.
func (s Inbox[Tx]) ReadAttempts(
	ctx context.Context, p inboxstore.ReadAttemptsParams,
) (inboxstore.ReadAttemptsResult, error) {
	return s.readAttempts(ctx, s.db, p)
}

// ReadAttemptsIn implements inbox.Store.
func (s Inbox[Tx]) ReadAttemptsIn(
	ctx context.Context, tx Tx, p inboxstore.ReadAttemptsParams,
) (inboxstore.ReadAttemptsResult, error) {
	return s.readAttempts(ctx, s.queriesIn(tx), p)
}

func (s *Store) readAttempts(
	ctx context.Context, db *queries, p inboxstore.ReadAttemptsParams,
) (inboxstore.ReadAttemptsResult, error) {
	rows, err := db.ReadAttempts(ctx, outboxdb.ReadAttemptsParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Version: toInt(p.Version),
	})
	var result inboxstore.ReadAttemptsResult
	for _, r := range rows { // at most one
		result.Attempts, result.Age = int32(r.Attempts), fromMicros(r.AgeUs)
	}
	return result, s.failed("inbox: read attempts", err)
}

// CountHandled implements inboxstore.Operator.
func (s Inbox[Tx]) CountHandled(
	ctx context.Context, p inboxstore.CountHandledParams,
) (inboxstore.CountHandledResult, error) {
	rows, err := s.search.CountHandled(ctx, p.Retention.Microseconds())
	counts := adapter.Map(rows, func(r *outboxdb.CountHandledRow) inboxstore.HandledCount {
		return inboxstore.HandledCount{Consumer: r.Consumer, Events: int(r.Events)}
	})
	return inboxstore.CountHandledResult{Counts: counts},
		s.failed("inbox: count handled events", err)
}

// Forget implements inboxstore.Operator.
func (s Inbox[Tx]) Forget(
	ctx context.Context, p inboxstore.ForgetParams,
) (inboxstore.ForgetResult, error) {
	err := s.write(ctx, func(db *queries) error { return db.ForgetAttempts(ctx) })
	if err != nil || p.Retention == 0 {
		return inboxstore.ForgetResult{}, err
	}
	return s.forget(ctx, p)
}

func (s *Store) forgetInOrder(
	ctx context.Context, p inboxstore.ForgetParams,
) (inboxstore.ForgetResult, error) {
	next, err := endOfChunk(s.db, ctx, outboxdb.EndOfChunkParams{
		Consumer: p.Consumer, After: toID(p.After), Count: toInt(p.Limit - 1),
	})
	if err != nil {
		return inboxstore.ForgetResult{}, err
	}
	highest := outbox.ID(slices.Repeat([]byte{0xff}, len(next)))
	q := outboxdb.ForgetEventsParams{
		Consumer: p.Consumer, After: toID(p.After), UpTo: toID(cmp.Or(next, highest)),
		RetentionUs: p.Retention.Microseconds(), Service: s.settings.Service,
	}
	if err := adapter.UnlessDenied(s.advanceHorizon(ctx, q)); err != nil {
		return inboxstore.ForgetResult{}, err
	}
	n, err := s.change(ctx, (*queries).ForgetEvents, q)
	return inboxstore.ForgetResult{Forgotten: int(n), Next: next}, err
}

// advanceHorizon precedes a deletion. It includes the records that may expire in between.
func (s *Store) advanceHorizon(ctx context.Context, q outboxdb.ForgetEventsParams) error {
	newest, err := s.db.FindNewestExpired(ctx, outboxdb.FindNewestExpiredParams{
		Consumer: q.Consumer, After: q.After, UpTo: q.UpTo,
		RetentionUs: q.RetentionUs - time.Minute.Microseconds(),
	})
	if err != nil || len(newest) == 0 {
		return err
	}
	return s.write(ctx, func(db *queries) error {
		return db.AdvanceHorizon(ctx,
			outboxdb.AdvanceHorizonParams{Consumer: q.Consumer, HandledAt: newest[0]})
	})
}

// ReadHorizon implements inbox.Store.
func (s Inbox[Tx]) ReadHorizon(
	ctx context.Context, tx Tx, p inboxstore.ReadHorizonParams,
) (inboxstore.ReadHorizonResult, error) {
	read := func(ctx context.Context, db *queries) (inboxstore.ReadHorizonResult, error) {
		rows, err := db.ReadHorizon(ctx, p.Consumer)
		return inboxstore.ReadHorizonResult{HandledAt: cmp.Or(adapter.Map(rows, fromTime)...)},
			s.failed("inbox: look for forgotten events", err)
	}
	return s.readAside(ctx, s.queriesIn(tx), read)
}

// SetAttempts implements inbox.Store.
func (s Inbox[Tx]) SetAttempts(
	ctx context.Context, tx Tx, p inboxstore.SetAttemptsParams,
) (inboxstore.SetAttemptsResult, error) {
	err := s.queriesIn(tx).SetAttempts(ctx, outboxdb.SetAttemptsParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Attempts: toInt(p.Attempts),
	})
	return inboxstore.SetAttemptsResult{}, s.failed("inbox: set a count", err)
}

// CopyEvent enqueues the relay's copies of an event for independent in-process consumers. It does
// nothing if the event has left the outbox since the relay read it, as after an erasure.
func (s Inbox[Tx]) CopyEvent(ctx context.Context, of *storage.Item, rows []storage.Row) error {
	_, err := s.InTx(ctx, inboxstore.InTxParams[Tx]{Run: func(tx Tx) error {
		// The insert comes first, because SQLite may refuse a write that follows a read.
		if err := s.insertCopiesOf(ctx, tx, of, rows); err != nil {
			return err
		}
		found, err := s.queriesIn(tx).KeepCopiedEvent(ctx,
			outboxdb.KeepCopiedEventParams{Seq: of.Seq, ID: toID(of.ID)})
		if err == nil && len(found) == 0 {
			return errEventGone
		}
		return err
	}})
	if errors.Is(err, errEventGone) {
		return nil
	}
	return s.failed("outbox: copy an event", err)
}

// insertCopiesOf inserts the copies of an event. Those of a republished event keep its time.
func (s *Store) insertCopiesOf(
	ctx context.Context, tx transaction, of *storage.Item, rows []storage.Row,
) error {
	if of.OnlyFor == "" {
		return s.insert(ctx, tx, rows)
	}
	for _, r := range rows {
		p := insertParams(r)
		err := s.queriesIn(tx).InsertRepublishedCopy(ctx, outboxdb.InsertRepublishedCopyParams{
			Shard: p.Shard, ID: p.ID, Type: p.Type, Version: p.Version, Topic: p.Topic, Key: p.Key,
			Payload: p.Payload, ContentType: p.ContentType, Headers: p.Headers,
			CausationID: p.CausationID, Policy: toNullText(r.Policy),
			CreatedAt: toTime(of.CreatedAt),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

var errEventGone = errors.New("the event has left the outbox")

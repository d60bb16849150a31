package postgres

import (
	"cmp"
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// AddErasable describes an event or job to package erase. Generated code calls it during
// initialisation.
func AddErasable(c *Catalogue, t erasestore.Type) { c.erasable = append(c.erasable, t) }

// Eraser is the part that the store of a catalogue with a data subject embeds.
type Eraser[Tx transaction] struct {
	*Outbox[Tx]
	// DiscardHeld is inbox.DiscardHeld, which a service without consumers does not import.
	DiscardHeld func(
		context.Context, inboxstore.Store[Tx], Tx, inboxstore.DeadMessage, func() error) error
}

// Erasure implements erasestore.Source.
func (s Eraser[Tx]) Erasure(untyped any) (erasestore.Store, error) {
	if untyped == nil {
		return erasure[Tx]{s: s, db: s.db, pages: s.pages, write: s.write}, nil
	}
	if _, err := s.asTx(untyped); err != nil {
		return nil, err
	}

	tx := untyped.(Tx)
	db := s.queriesIn(tx)
	write := func(_ context.Context, f func(*queries) error) error { return f(db) }
	return erasure[Tx]{s: s, tx: &tx, db: db, pages: db, write: write}, nil
}

// erasure implements erasestore.Store.
type erasure[Tx transaction] struct {
	s         Eraser[Tx]
	tx        *Tx // nil on the pool
	db, pages *queries
	write     func(context.Context, func(*queries) error) error
}

func (e erasure[Tx]) Catalogue() erasestore.Catalogue {
	c := erasestore.Catalogue{Types: e.s.erasable, SingleWriter: hasSingleWriter}
	if e.s.sql.Has(tables.Inbox) && !e.s.settings.HasConsumers {
		c.Unused = append(c.Unused, erasestore.Messages)
	}
	if e.s.sql.Has(tables.Jobs) && !e.s.settings.HasJobs {
		c.Unused = append(c.Unused, erasestore.Jobs)
	}
	return c
}

func (e erasure[Tx]) Scan(ctx context.Context, p erasestore.Page) ([]erasestore.Row, error) {
	rows, err := e.scan(ctx, p)
	return rows, e.s.explain(err)
}

func (e erasure[Tx]) scan(ctx context.Context, p erasestore.Page) ([]erasestore.Row, error) {
	switch {
	case p.Table == erasestore.Delayed:
		return erasableEvents(e.db.ScanDelayed(ctx, outboxdb.ScanDelayedParams(pageBySeq(p))))
	case p.Table == erasestore.Pending:
		return erasableEvents(e.db.ScanPending(ctx, pageBySeq(p)))
	case p.Table == erasestore.Dead:
		return erasableEvents(e.db.ScanDead(ctx, pageByTime(p)))
	case p.Table == erasestore.Sent && e.s.sql.Has(tables.Retention):
		return erasableEvents(e.db.ScanSent(ctx, pageOfSent(p)))
	case p.Table == erasestore.Jobs && e.s.settings.HasJobs:
		rows, err := e.db.ScanJobs(ctx, outboxdb.ScanJobsParams(pageBySeq(p)))
		return adapter.Map(rows, erasableJob), err
	}
	return nil, nil
}

func pageBySeq(p erasestore.Page) outboxdb.ScanPendingParams {
	return outboxdb.ScanPendingParams{
		MaxBytes: p.MaxBytes, AfterSeq: p.After.Seq, Count: toInt(p.Limit),
	}
}

func pageByTime(p erasestore.Page) outboxdb.ScanDeadParams {
	return outboxdb.ScanDeadParams{
		MaxBytes: p.MaxBytes, AfterAt: toTime(p.After.At), AfterSeq: p.After.Seq,
		Count: toInt(p.Limit),
	}
}

type erasableEventRow interface {
	outboxdb.ScanDelayedRow | outboxdb.ScanPendingRow | outboxdb.ScanDeadRow |
		outboxdb.ScanSentRow
}

func erasableEvents[R erasableEventRow](rows []*R, err error) ([]erasestore.Row, error) {
	return adapter.Map(rows, func(row *R) erasestore.Row {
		r := outboxdb.ScanPendingRow(*row)
		return erasestore.Row{
			At: fromTime(r.At), Seq: r.Seq, ID: fromID(r.ID),
			Type:    r.Type,
			Version: int(r.Version), Key: r.Key, Headers: fromJSON(r.Headers), Size: r.Size,
			Payload: r.Payload, ContentType: r.ContentType, Blocking: fromBool(r.Blocking),
			Error: r.LastError, Policy: r.Policy,
		}
	}), err
}

func (e erasure[Tx]) Delete(
	ctx context.Context, table erasestore.Table, r erasestore.Row,
) (found bool, err error) {
	q := outboxdb.ErasePendingParams{Seq: r.Seq, ID: toID(r.ID)}
	var n int64
	err = e.write(ctx, func(db *queries) (err error) {
		switch table {
		case erasestore.Delayed:
			n, err = db.EraseDelayed(ctx, outboxdb.EraseDelayedParams(q))
		case erasestore.Pending:
			if n, err = db.ErasePending(ctx, q); n == 0 && err == nil {
				n, err = db.EraseHolding(ctx, outboxdb.EraseHoldingParams(q))
			}
		case erasestore.Dead:
			n, err = db.EraseDead(ctx, outboxdb.EraseDeadParams(q))
		case erasestore.Sent:
			n, err = db.EraseSent(ctx, sentRow(r))
		}
		return err
	})
	return n > 0, e.s.explain(err)
}

func (e erasure[Tx]) ClearSent(ctx context.Context, r erasestore.Row) (found bool, err error) {
	var n int64
	err = e.write(ctx, func(db *queries) (err error) {
		n, err = db.ClearSent(ctx, outboxdb.ClearSentParams(sentRow(r)))
		return err
	})
	return n > 0, e.s.explain(err)
}

func (e erasure[Tx]) Messages(
	ctx context.Context, after int64, limit, maxPayload int,
) ([]inboxstore.DeadMessage, error) {
	if !e.s.settings.HasConsumers {
		return nil, nil
	}
	found, err := e.s.listDeadMessages(ctx, e.pages, inboxstore.ListDeadMessagesParams{
		Filter: inboxstore.Filter{State: inboxstore.StateAny}, After: after, Limit: limit,
		Payloads: true, MaxPayload: maxPayload,
	})
	return found.Messages, err
}

func (e erasure[Tx]) DiscardMessage(
	ctx context.Context, d inboxstore.DeadMessage,
) (found bool, err error) {
	q := outboxdb.DiscardDeadMessagesParams{Ids: toIDs(nil), Numbers: toList([]int64{d.Number})}
	run := func(tx Tx) error {
		return e.s.DiscardHeld(ctx, Inbox[Tx]{e.s.Outbox}, tx, d, func() error {
			n, err := discardDeadMessages(e.s.queriesIn(tx), ctx, q)
			found = affected(n) > 0
			return e.s.explain(err)
		})
	}

	if e.tx != nil {
		err = run(*e.tx)
	} else {
		err = e.s.driver.inTx(ctx, inboxstore.InTxParams[Tx]{Run: run})
	}
	return found, err
}

func erasableJob(r *outboxdb.ScanJobsRow) erasestore.Row {
	return erasestore.Row{
		Seq: r.Seq, ID: fromID(r.ID), Type: r.Type,
		Version: int(r.Version),
		Key:     r.Key, Headers: []byte(r.Headers), Size: r.Size, Payload: r.Payload,
		Result: []byte(r.Result), State: cmp.Or(r.Outcome, r.State),
		Error: r.LastError, Cursor: r.Cursor, Failure: r.Failure,
	}
}

func (q jobQueries) Clear(ctx context.Context, seq int64, failure string) error {
	err := q.latest().ClearJob(ctx, outboxdb.ClearJobParams{Seq: seq, Failure: failure})
	return q.s.failed("jobs: erase", err)
}

func (e erasure[Tx]) LastKeyExpiry(ctx context.Context, before time.Time) (time.Time, error) {
	if !e.s.sql.Has(tables.Idempotency) {
		return time.Time{}, nil
	}
	times, err := e.db.FindLastKeyExpiry(ctx, toTime(before))
	return cmp.Or(adapter.Map(times, fromTime)...), e.s.explain(err)
}

func (e erasure[Tx]) Actions(
	ctx context.Context, after storage.ID, limit int,
) ([]storage.Action, error) {
	rows, err := e.db.ScanActions(ctx,
		outboxdb.ScanActionsParams{After: toID(after), Count: toInt(limit)})
	return adapter.Map(rows, func(r *outboxdb.ScanActionsRow) storage.Action {
		return storage.Action{ID: fromID(r.ID), Reason: r.Reason, Selection: r.Selection}
	}), e.s.explain(err)
}

func (e erasure[Tx]) RecordAction(ctx context.Context, a storage.Action) error {
	return e.s.explain(e.write(ctx, func(db *queries) error {
		return db.RecordAction(ctx, outboxdb.RecordActionParams{
			ID: toTextID(a.ID), Actor: a.Actor, Reason: a.Reason, Command: a.Command,
			Selection: a.Selection, Events: int64(a.Events),
		})
	}))
}

func (e erasure[Tx]) RewriteAction(ctx context.Context, a storage.Action) error {
	return e.s.explain(e.write(ctx, func(db *queries) error {
		return db.RewriteAction(ctx,
			outboxdb.RewriteActionParams{ID: toID(a.ID), Reason: a.Reason, Selection: a.Selection})
	}))
}

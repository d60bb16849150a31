// Code generated from ../postgres/shared_dead_inbox.go. DO NOT EDIT.

package mysql

import (
	"bytes"
	"context"
	"reflect"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// AddDeadMessage implements inbox.Store.
func (s Inbox[Tx]) AddDeadMessage(
	ctx context.Context, tx Tx, p inboxstore.AddDeadMessageParams,
) (inboxstore.AddDeadMessageResult, error) {
	err := s.queriesIn(tx).AddDeadMessage(ctx, deadRowOf(&p.Dead))
	return inboxstore.AddDeadMessageResult{}, s.failed("inbox: add a dead message", err)
}

func deadRowOf(d *inboxstore.DeadMessage) outboxdb.AddDeadMessageParams {
	return outboxdb.AddDeadMessageParams{
		Consumer: d.Consumer, EventID: toID(d.ID), Type: d.Type, Version: toInt(d.Version),
		Source: storage.Text(d.Source), Topic: storage.Text(d.Topic), Key: storage.Text(d.Key),
		Payload: append([]byte{}, d.Payload...), ContentType: storage.Text(d.ContentType),
		Headers: toJSON(adapter.EncodeHeaders(d.Headers)), CausationID: toNullID(d.CausationID),
		CreatedAt: toTime(d.CreatedAt), Attempts: toInt(d.Attempts), LastError: d.Error,
		Blocking: toBool(d.Blocking), ReplayID: toNullID(d.ReplayID),
	}
}

type deadRows interface {
	outboxdb.ListDeadMessagesRow | outboxdb.ListWaitingMessagesRow |
		outboxdb.ListHeldByKeyRow | outboxdb.ListMessagesByEventRow | outboxdb.ListLoneMessagesRow
}

func deadMessageOf[R deadRows](row *R) inboxstore.DeadMessage {
	r := outboxdb.ListDeadMessagesRow(*row)
	headers, _ := adapter.DecodeHeaders(fromJSON(r.Headers)) // AddDeadMessage wrote them
	d := inboxstore.DeadMessage{
		ID: fromID(r.EventID), Type: r.Type, Version: int32(r.Version), Source: r.Source,
		Topic: r.Topic, Key: r.Key, Payload: r.Payload, ContentType: r.ContentType,
		Headers: headers, CausationID: fromID(r.CausationID), CreatedAt: fromTime(r.CreatedAt),
		ReplayID: fromID(r.ReplayID), Number: r.Number, Consumer: r.Consumer,
		Attempts: int32(r.Attempts), Error: r.LastError,
		DiedAt: fromTime(r.DiedAt), Blocking: fromBool(r.Blocking),
		Replaying: fromBool(r.Replaying), Replays: int32(r.Replays),
		Omitted: int(r.Size) - len(r.Payload),
	}
	d.Restore()
	return d
}

// ListDeadMessages implements inboxstore.Operator.
func (s Inbox[Tx]) ListDeadMessages(
	ctx context.Context, p inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	if p.Filter.State == inboxstore.StateWaiting { // their index is in order only for one consumer
		return s.listDeadMessages(ctx, s.search, p)
	}
	if !isLookup(p) {
		return s.listDeadMessages(ctx, s.listerFor(p.Filter.Filter), p)
	}

	ids := slices.SortedFunc(slices.Values(p.Filter.IDs),
		func(a, b outbox.ID) int { return bytes.Compare(a[:], b[:]) })
	rows, err := s.db.ListMessagesByEvent(ctx, outboxdb.ListMessagesByEventParams{
		Consumer: p.Filter.Consumer, Ids: toIDs(slices.Compact(ids)), Count: toInt(p.Limit),
		MaxPayload: adapter.MaxPayload(p.Payloads, p.MaxPayload),
	})
	return inboxstore.ListDeadMessagesResult{Messages: adapter.Map(rows, deadMessageOf)},
		s.failed("inbox: list dead messages", err)
}

// isLookup reports whether p selects by nothing but a consumer and ids, as a consumer does several
// times for each failure. The general query takes much longer to plan than to run.
func isLookup(p inboxstore.ListDeadMessagesParams) bool {
	f := p.Filter
	return f.Consumer != "" && len(f.IDs) > 0 && f.State == inboxstore.StateAny && p.After == 0 &&
		reflect.DeepEqual(f.Filter, storage.Filter{IDs: f.IDs})
}

func (s *Store) listDeadMessages(
	ctx context.Context, db *queries, p inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	f := p.Filter.Stored()
	since, before := f.Times()
	rows, err := db.ListDeadMessages(ctx, outboxdb.ListDeadMessagesParams{
		Consumer: f.Consumer, Ids: toIDFilter(f.IDs), Type: f.Type, Version: toInt(f.Version),
		Topic: f.Topic, Key: f.Key, Error: f.Error, Since: toTime(since), Before: toTime(before),
		ErrorPattern: toPattern(f.ErrorParts),
		MessageState: toInt(int(f.State)), Header: f.Header.Member(),
		After: p.After, Count: toInt(p.Limit),
		MaxPayload: adapter.MaxPayload(p.Payloads, p.MaxPayload),
	})
	return inboxstore.ListDeadMessagesResult{Messages: adapter.Map(rows, deadMessageOf)},
		s.failed("inbox: list dead messages", err)
}

// CountDeadMessages implements inboxstore.Operator.
func (s Inbox[Tx]) CountDeadMessages(
	ctx context.Context, p inboxstore.CountDeadMessagesParams,
) (inboxstore.CountDeadMessagesResult, error) {
	f := p.Filter.Stored()
	since, before := f.Times()
	rows, err := s.search.CountDeadMessages(ctx, outboxdb.CountDeadMessagesParams{
		Consumer: f.Consumer, Ids: toIDFilter(f.IDs), Type: f.Type, Version: toInt(f.Version),
		Topic: f.Topic, Key: f.Key, Error: f.Error, Since: toTime(since), Before: toTime(before),
		ErrorPattern: toPattern(f.ErrorParts),
		MessageState: toInt(int(f.State)), Header: f.Header.Member(),
		Most: toOptionalLimit(p.Limit),
	})
	counts := adapter.Map(rows, func(r *outboxdb.CountDeadMessagesRow) inboxstore.DeadMessageCount {
		return inboxstore.DeadMessageCount{
			Consumer: r.Consumer, Type: r.Type, Version: int32(r.Version),
			Messages: int(r.Messages), Blocking: int(r.Blocking - r.Waiting),
			Waiting: int(r.Waiting), Retrying: int(r.Retrying), Oldest: fromTime(r.Oldest),
		}
	})
	return inboxstore.CountDeadMessagesResult{Counts: counts},
		s.failed("inbox: count dead messages", err)
}

// CheckDeadMessages implements inbox.Store.
func (s Inbox[Tx]) CheckDeadMessages(
	ctx context.Context, p inboxstore.CheckDeadMessagesParams,
) (inboxstore.CheckDeadMessagesResult, error) {
	rows, err := s.db.CheckDeadMessages(ctx, outboxdb.CheckDeadMessagesParams{
		Consumer: p.Consumer, After: p.After, Count: toInt(p.Limit),
	})
	handled := make(map[int64]bool, len(rows))
	for _, r := range rows {
		handled[r.Number] = r.Handled
	}
	return inboxstore.CheckDeadMessagesResult{Handled: handled},
		s.failed("inbox: check dead messages", err)
}

// ReadWaiting implements inbox.Store.
func (s Inbox[Tx]) ReadWaiting(
	ctx context.Context, p inboxstore.ReadWaitingParams,
) (inboxstore.ReadWaitingResult, error) {
	rows, err := s.db.ListWaitingMessages(ctx, outboxdb.ListWaitingMessagesParams{
		Consumer: p.Consumer, After: p.After, Count: toInt(p.Limit),
	})
	return inboxstore.ReadWaitingResult{Messages: adapter.Map(rows, deadMessageOf)},
		s.failed("inbox: read blocking and replayed messages", err)
}

// ReadMessagePayloads implements inbox.Store.
func (s Inbox[Tx]) ReadMessagePayloads(
	ctx context.Context, p inboxstore.WaitingMessagesParams,
) (inboxstore.ReadMessagePayloadsResult, error) {
	rows, err := s.db.ReadMessagePayloads(ctx, toList(p.Numbers))
	payloads := make(map[int64][]byte, len(rows))
	for _, r := range rows {
		payloads[r.Number] = r.Payload
	}
	return inboxstore.ReadMessagePayloadsResult{Payloads: payloads},
		s.failed("inbox: read the payloads of stored messages", err)
}

// ReplayDeadMessages implements inboxstore.Operator.
func (s Inbox[Tx]) ReplayDeadMessages(
	ctx context.Context, p inboxstore.ReplayDeadMessagesParams,
) (inboxstore.ReplayDeadMessagesResult, error) {
	n, err := s.change(ctx, (*queries).ReplayDeadMessages, outboxdb.ReplayDeadMessagesParams{
		Consumer: p.Consumer, Ids: toIDs(p.IDs), Numbers: toList(p.Numbers),
	})
	return inboxstore.ReplayDeadMessagesResult{Replaying: affected(n)},
		s.failed("inbox: replay dead messages", err)
}

// MarkReplay implements inbox.Store.
func (s Inbox[Tx]) MarkReplay(
	ctx context.Context, p inboxstore.MarkReplayParams,
) (inboxstore.MarkReplayResult, error) {
	n, err := s.change(ctx, (*queries).MarkReplay, outboxdb.MarkReplayParams{
		Consumer: p.Consumer, EventID: toID(p.Event), Version: toInt(p.Version),
		Replaying: toBool(p.Replaying), LastError: p.Error,
	})
	return inboxstore.MarkReplayResult{Changed: n == 1}, s.failed("inbox: mark a replay", err)
}

// DiscardDeadMessages implements inboxstore.Operator.
func (s Inbox[Tx]) DiscardDeadMessages(
	ctx context.Context, p inboxstore.DiscardDeadMessagesParams,
) (inboxstore.DiscardDeadMessagesResult, error) {
	n, err := s.change(ctx, discardDeadMessages, outboxdb.DiscardDeadMessagesParams{
		Consumer: p.Consumer, Ids: toIDs(p.IDs), Numbers: toList(p.Numbers),
		SkipReplays: toBool(p.SkipReplays),
	})
	return inboxstore.DiscardDeadMessagesResult{Discarded: affected(n)},
		s.failed("inbox: discard dead messages", err)
}

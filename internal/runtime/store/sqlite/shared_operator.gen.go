// Code generated from ../postgres/shared_operator.go. DO NOT EDIT.

package sqlite

import (
	"cmp"
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// listerFor returns the queries for a page of a list. The few rows of some ids or of a key are best
// found by their own index, and then sorted.
func (s *Store) listerFor(f storage.Filter) *queries {
	if len(f.IDs) > 0 || f.Key != "" {
		return s.search
	}
	return s.pages
}

// FindEvents implements storage.Operator.
func (s *Store) FindEvents(
	ctx context.Context, p storage.FindEventsParams,
) (storage.FindEventsResult, error) {
	f := p.Filter
	since, before := f.Times()
	rows, err := findEvents(s.listerFor(f), ctx, outboxdb.FindEventsParams{
		State: string(p.State), AfterAt: toTime(p.After.At),
		AfterSeq: p.After.Seq, Since: toTime(since), Before: toTime(before), Error: f.Error,
		ErrorPattern: toPattern(f.ErrorParts),
		Ids:          toIDFilter(f.IDs), Type: f.Type, Version: toInt(f.Version), Topic: f.Topic,
		Header: f.Header.Member(),
		Key:    f.Key, Count: toInt(p.Limit),
		MaxPayload: adapter.MaxPayload(p.Payloads, p.MaxPayload),
	})
	events := adapter.Map(rows, func(r *outboxdb.FindEventsRow) storage.EventStatus {
		i := s.itemOf(&eventRow{
			Shard: r.Shard, Seq: r.Seq, ID: r.ID, Type: r.Type, Version: r.Version,
			Topic: r.Topic, Key: r.Key, Payload: r.Payload, ContentType: r.ContentType,
			Headers: r.Headers, CausationID: r.CausationID, CreatedAt: r.CreatedAt,
		})
		return storage.EventStatus{
			Message: i.Message, Position: i.Position, State: p.State, At: fromTime(r.At),
			Attempts: int32(r.Attempts), Error: r.LastError, Replays: int32(r.Replays),
			Blocking: fromBool(r.Blocking), NextAt: nextAttempt(r),
			Omitted:   int(r.Size) - len(r.Payload),
			OutboxSeq: outboxSeq(r),
		}
	})
	return storage.FindEventsResult{Events: events}, s.failed("outbox: find events", err)
}

// CountEvents implements storage.Operator.
func (s *Store) CountEvents(
	ctx context.Context, p storage.CountEventsParams,
) (storage.CountEventsResult, error) {
	f := p.Filter
	since, before := f.Times()
	rows, err := s.search.CountEvents(ctx, outboxdb.CountEventsParams{
		State: string(p.State), Since: toTime(since), Before: toTime(before), Error: f.Error,
		ErrorPattern: toPattern(f.ErrorParts),
		Ids:          toIDFilter(f.IDs), Type: f.Type, Version: toInt(f.Version), Topic: f.Topic,
		Header: f.Header.Member(),
		Key:    f.Key, Most: toOptionalLimit(p.Limit),
	})
	counts := adapter.Map(rows, func(r *outboxdb.CountEventsRow) storage.EventCount {
		return storage.EventCount{
			State: storage.State(r.State), Shard: int32(r.Shard), Topic: r.Topic, Type: r.Type,
			Version: int32(r.Version), Events: int(r.Events), Holding: int(r.Holding),
			Oldest: fromTime(r.Oldest),
		}
	})
	return storage.CountEventsResult{Counts: counts}, s.failed("outbox: count events", err)
}

// ListDeadLetters implements storage.Operator.
func (s *Store) ListDeadLetters(
	ctx context.Context, p storage.ListDeadLettersParams,
) (storage.ListDeadLettersResult, error) {
	found, err := s.FindEvents(ctx, storage.FindEventsParams{
		State: storage.StateDead, Filter: storage.Filter{Type: p.Type}, Limit: p.Limit,
		Payloads: true,
	})
	return storage.ListDeadLettersResult{DeadLetters: found.DeadLetters()}, err
}

// ReplayDeadLetters implements storage.Operator.
func (s *Store) ReplayDeadLetters(
	ctx context.Context, p storage.ReplayDeadLettersParams,
) (storage.ReplayDeadLettersResult, error) {
	ids, seqs := adapter.Selection(p.IDs, p.At)
	n, err := s.change(ctx, replayLetters,
		outboxdb.ReplayBlockingParams{Ids: toIDs(ids), Seqs: toList(seqs)})
	s.doorbell.Ring()
	return storage.ReplayDeadLettersResult{Replayed: n},
		s.failed("outbox: replay dead letters", err)
}

func replayLetters(
	db *queries, ctx context.Context, q outboxdb.ReplayBlockingParams,
) (int, error) {
	dead, err := replayDead(db, ctx, replayDeadParams(q))
	if err != nil {
		return 0, err
	}
	blocking, err := db.ReplayBlocking(ctx, q)
	return affected(dead) + affected(blocking), err
}

// DiscardDeadLetters implements storage.Operator.
func (s *Store) DiscardDeadLetters(
	ctx context.Context, p storage.DiscardDeadLettersParams,
) (storage.DiscardDeadLettersResult, error) {
	ids, seqs := adapter.Selection(p.IDs, p.At)
	n, err := s.change(ctx, discardLetters,
		outboxdb.DiscardBlockingParams{Ids: toIDs(ids), Seqs: toList(seqs)})
	s.doorbell.Ring()
	return storage.DiscardDeadLettersResult{Discarded: n},
		s.failed("outbox: discard dead letters", err)
}

func discardLetters(
	db *queries, ctx context.Context, q outboxdb.DiscardBlockingParams,
) (int, error) {
	dead, err := db.DiscardDead(ctx, outboxdb.DiscardDeadParams(q))
	if err != nil {
		return 0, err
	}
	blocking, err := db.DiscardBlocking(ctx, q)
	return affected(dead) + affected(blocking), err
}

// EditDeadLetter implements storage.Operator.
func (s *Store) EditDeadLetter(
	ctx context.Context, p storage.EditDeadLetterParams,
) (storage.EditDeadLetterResult, error) {
	n, err := s.change(ctx, editDead,
		outboxdb.EditDeadParams{ID: toTextID(p.At.Event), Seq: p.At.Seq, Payload: p.Payload})
	return storage.EditDeadLetterResult{Edited: affected(n) > 0},
		s.failed("outbox: edit a dead letter", err)
}

// EndDelay makes a delayed event due, for package servicetest.
func (s *Store) EndDelay(ctx context.Context, e storage.EventStatus) error {
	query := (*queries).EndHoldingDelay
	if e.State == storage.StateDelayed {
		query = (*queries).EndDelay
	}
	return s.write(ctx, func(db *queries) error { return query(db, ctx, e.Seq) })
}

// RetryEvents implements storage.Operator.
func (s *Store) RetryEvents(
	ctx context.Context, p storage.RetryEventsParams,
) (storage.RetryEventsResult, error) {
	ids, seqs := adapter.Selection(nil, p.At)
	n, err := s.change(ctx, (*queries).HurryEvents,
		outboxdb.HurryEventsParams{Ids: toIDs(ids), Seqs: toList(seqs)})
	s.doorbell.Ring()
	return storage.RetryEventsResult{Retried: affected(n)}, s.failed("outbox: retry events", err)
}

// RepublishEvents implements storage.Operator.
func (s *Store) RepublishEvents(
	ctx context.Context, p storage.RepublishEventsParams,
) (storage.RepublishEventsResult, error) {
	if !s.sql.Has(tables.Retention) {
		return storage.RepublishEventsResult{}, storage.ErrUnsupported
	}
	n, err := s.change(ctx, s.republish, p)
	s.doorbell.Ring()
	return storage.RepublishEventsResult{Enqueued: n}, s.failed("outbox: republish events", err)
}

// RecordAction implements storage.Operator.
func (s *Store) RecordAction(
	ctx context.Context, p storage.RecordActionParams,
) (storage.RecordActionResult, error) {
	a := p.Action
	q := outboxdb.RecordActionParams{
		ID: toTextID(a.ID), Actor: a.Actor, Reason: a.Reason, Command: a.Command,
		Selection: a.Selection, Events: int64(a.Events),
	}
	err := s.write(ctx, func(db *queries) error { return db.RecordAction(ctx, q) })
	return storage.RecordActionResult{}, s.failed("outbox: record an action", err)
}

// ListActions implements storage.Operator.
func (s *Store) ListActions(
	ctx context.Context, p storage.ListActionsParams,
) (storage.ListActionsResult, error) {
	rows, err := s.db.ListActions(ctx, toInt(p.Limit))
	actions := adapter.Map(rows, func(r *outboxdb.ListActionsRow) storage.Action {
		return storage.Action{
			ID: fromID(r.ID), Actor: r.Actor, Reason: r.Reason, Command: r.Command,
			Selection: r.Selection, Events: int(r.Events), BeganAt: fromTime(r.BeganAt),
		}
	})
	return storage.ListActionsResult{Actions: actions}, s.failed("outbox: list actions", err)
}

// ListShards implements storage.Operator.
func (s *Store) ListShards(
	ctx context.Context, _ storage.ListShardsParams,
) (storage.ListShardsResult, error) {
	rows, err := s.db.ListShards(ctx)
	shards := adapter.Map(rows, func(r *outboxdb.ListShardsRow) storage.ShardStatus {
		return storage.ShardStatus{
			Shard: int32(r.Shard), Relay: fromID(r.Relay), Alive: r.Alive, Fence: r.Fence,
		}
	})
	return storage.ListShardsResult{Shards: shards}, s.failed("outbox: list shards", err)
}

// ListUnreachable implements storage.Operator.
func (s *Store) ListUnreachable(
	ctx context.Context, _ storage.ListUnreachableParams,
) (storage.ListUnreachableResult, error) {
	rows, err := s.db.ListUnreachable(ctx)
	var result storage.ListUnreachableResult
	for _, r := range rows {
		err = cmp.Or(err, result.Add(fromID(r.Relay), r.Unreachable, fromMicros(r.AgoUs)))
	}
	return result, s.failed("outbox: list unreachable topics", err)
}

// SaveProcess implements storage.ProcessStore.
func (s *Store) SaveProcess(ctx context.Context, p storage.Process) error {
	return s.failed("outbox: report a process", s.write(ctx, func(db *queries) error {
		if p.Report == "" {
			return db.DeleteProcess(ctx, toID(p.ID))
		}
		return db.SaveProcess(ctx, outboxdb.SaveProcessParams{Relay: toID(p.ID), Report: p.Report})
	}))
}

// ListProcesses implements storage.ProcessStore.
func (s *Store) ListProcesses(ctx context.Context) ([]storage.Process, error) {
	rows, err := s.db.ListProcesses(ctx)
	return adapter.Map(rows, func(r *outboxdb.ListProcessesRow) storage.Process {
		return storage.Process{ID: fromID(r.Relay), Report: r.Unreachable, Age: fromMicros(r.AgoUs)}
	}), s.failed("outbox: list processes", err)
}

// Inspect implements storage.Operator.
func (s *Outbox[Tx]) Inspect(
	ctx context.Context, p storage.InspectParams,
) (storage.InspectResult, error) {
	if err := s.inspect(ctx); err != nil {
		return storage.InspectResult{}, s.failed("outbox: inspect", err)
	}

	now, err := s.db.ReadClock(ctx)
	result := storage.InspectResult{Now: fromTime(now)}
	if err == nil && p.Diagnose {
		result.Problems = s.readProblems(ctx)
		if len(result.Problems) > 0 {
			return result, ctx.Err()
		}
		result.Problems, err = s.diagnose(ctx)
	}
	return result, s.failed("outbox: inspect", err)
}

// readProblems describes the tables that the store cannot read.
func (s *Outbox[Tx]) readProblems(ctx context.Context) []string {
	var inbox inboxstore.Operator
	if s.settings.HasConsumers {
		inbox = Inbox[Tx]{s}
	}
	problems := adapter.ReadProblems(ctx, s, inbox)
	if len(problems) > 0 || !s.sql.Has(tables.Idempotency) {
		return problems
	}

	if _, err := (Keys[Tx]{s}).ReadKey(ctx, nil); err != nil {
		return []string{err.Error() + ": compare the table with schema.sql"}
	}
	return nil
}

// toPattern returns the pattern of the texts that contain some parts in order, or "" if there are
// no parts.
func toPattern(parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return anyText + strings.Join(adapter.Map(parts, literalText.Replace), anyText) + anyText
}

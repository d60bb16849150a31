package postgres

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// HeartbeatTopic returns the topic of the connector's heartbeats, which must exist.
func (s *engine) HeartbeatTopic() string { return s.Settings.Heartbeats }

// SweepEvents implements eventstore.CaptureStore.
func (s *engine) SweepEvents(
	ctx context.Context, p eventstore.SweepEventsParams,
) (eventstore.SweepEventsResult, error) {
	if len(p.Overtaken) > 0 {
		seqs := convert.Map(p.Overtaken, func(e eventstore.Sighting) int64 { return e.Seq })
		_, err := s.db.MarkOvertaken(ctx, queries.MarkOvertakenParams{
			Reason: eventstore.Overtaken, Seqs: seqs,
			ErrorClass: eventstore.ErrorOvertaken.StoredWith(eventstore.Overtaken),
		})
		if err != nil {
			return eventstore.SweepEventsResult{}, s.failed("outbox: mark overtaken events", err)
		}
	}
	var seqs, writers []int64
	var ids []storage.ID
	for _, e := range p.Seen {
		seqs, ids, writers = append(seqs, e.Seq), append(ids, e.ID), append(writers, e.Transaction)
	}
	rows, err := s.db.SweepEvents(ctx, queries.SweepEventsParams{
		Seqs: seqs, Ids: ids, Writers: writers,
		Retain: s.Settings.Retention > 0,
	})
	var result eventstore.SweepEventsResult
	for _, r := range rows {
		if r.Version == 0 {
			result.Early = true
			continue
		}
		result.Swept = append(result.Swept, eventstore.EventCount{
			Topic: r.Topic, Type: r.Type, Version: int32(r.Version), Events: int(r.Events),
		})
	}
	return result, s.failed("outbox: sweep", err)
}

// ResendEvents implements eventstore.CaptureStore.
func (s *engine) ResendEvents(
	ctx context.Context, p eventstore.ResendEventsParams,
) (eventstore.ResendEventsResult, error) {
	ids, seqs := sqlstore.Selection(nil, p.At)
	n, err := s.db.ResendEvents(ctx,
		queries.ResendEventsParams{Ids: ids, Seqs: seqs})
	return eventstore.ResendEventsResult{Resent: int(n)}, s.failed("outbox: resend events", err)
}

// InspectCapture implements eventstore.CaptureStore.
func (s *engine) InspectCapture(
	ctx context.Context, _ eventstore.InspectCaptureParams,
) (eventstore.InspectCaptureResult, error) {
	r, err := s.db.InspectCapture(ctx)
	if err != nil {
		return eventstore.InspectCaptureResult{}, s.failed("outbox: inspect the publication", err)
	}
	slots, err := s.db.ListCaptureSlots(ctx)
	return eventstore.InspectCaptureResult{
		Publication: s.Settings.Names.Publication,
		WALLevel:    r.WalLevel, WALLimited: r.WalLimited,
		Published: r.Published, Triggered: r.Triggered, Withheld: int(r.Withheld),
		Slots: convert.Map(slots, func(r *queries.ListCaptureSlotsRow) eventstore.Slot {
			return eventstore.Slot{Name: r.Name, Active: r.Active, Lost: r.Lost, Lag: r.Lag}
		}),
	}, s.failed("outbox: list replication slots", err)
}

package postgres

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Capture is the part that the store of a catalogue with Debezium embeds.
type Capture[Tx transaction] struct{ *Outbox[Tx] }

// HeartbeatTopic returns the topic of the connector's heartbeats, which must exist.
func (s Capture[Tx]) HeartbeatTopic() string { return s.settings.Heartbeats }

// SweepEvents implements storage.CaptureStore.
func (s Capture[Tx]) SweepEvents(
	ctx context.Context, p storage.SweepEventsParams,
) (storage.SweepEventsResult, error) {
	if len(p.Overtaken) > 0 {
		seqs := adapter.Map(p.Overtaken, func(e storage.Sighting) int64 { return e.Seq })
		_, err := s.change(ctx, (*queries).MarkOvertaken,
			outboxdb.MarkOvertakenParams{Reason: storage.Overtaken, Seqs: toList(seqs)})
		if err != nil {
			return storage.SweepEventsResult{}, s.failed("outbox: mark overtaken events", err)
		}
	}
	var seqs, writers []int64
	var ids []outbox.ID
	for _, e := range p.Seen {
		seqs, ids, writers = append(seqs, e.Seq), append(ids, e.ID), append(writers, e.Transaction)
	}
	rows, err := s.change(ctx, (*queries).SweepEvents, outboxdb.SweepEventsParams{
		Seqs: toList(seqs), Ids: toIDs(ids), Writers: toList(writers),
		Retain: s.settings.Retention > 0,
	})
	var result storage.SweepEventsResult
	for _, r := range rows {
		if r.Version == 0 {
			result.Early = true
			continue
		}
		result.Swept = append(result.Swept, storage.EventCount{
			Topic: r.Topic, Type: r.Type, Version: r.Version, Events: int(r.Events),
		})
	}
	return result, s.failed("outbox: sweep", err)
}

// ResendEvents implements storage.CaptureStore.
func (s Capture[Tx]) ResendEvents(
	ctx context.Context, p storage.ResendEventsParams,
) (storage.ResendEventsResult, error) {
	ids, seqs := adapter.Selection(nil, p.At)
	n, err := s.change(ctx, (*queries).ResendEvents,
		outboxdb.ResendEventsParams{Ids: toIDs(ids), Seqs: toList(seqs)})
	return storage.ResendEventsResult{Resent: int(n)}, s.failed("outbox: resend events", err)
}

// InspectCapture implements storage.CaptureStore.
func (s Capture[Tx]) InspectCapture(
	ctx context.Context, _ storage.InspectCaptureParams,
) (storage.InspectCaptureResult, error) {
	r, err := s.db.InspectCapture(ctx)
	if err != nil {
		return storage.InspectCaptureResult{}, s.failed("outbox: inspect the publication", err)
	}
	slots, err := s.db.ListCaptureSlots(ctx)
	return storage.InspectCaptureResult{
		Publication: s.settings.Names.Publication,
		WALLevel:    r.WalLevel, WALLimited: r.WalLimited,
		Published: r.Published, Triggered: r.Triggered, Withheld: int(r.Withheld),
		Slots: adapter.Map(slots, func(r *outboxdb.ListCaptureSlotsRow) storage.Slot {
			return storage.Slot{Name: r.Name, Active: r.Active, Lost: r.Lost, Lag: r.Lag}
		}),
	}, s.failed("outbox: list replication slots", err)
}

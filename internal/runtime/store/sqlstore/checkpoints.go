package sqlstore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// ListCheckpoints implements eventstore.Relay.
func (s *Store) ListCheckpoints(
	ctx context.Context, _ eventstore.ListCheckpointsParams,
) (eventstore.ListCheckpointsResult, error) {
	rows, err := s.db.ListCheckpoints(ctx)
	all := convert.Map(rows, func(r *query.ListCheckpointsRow) eventstore.Checkpoint {
		return eventstore.Checkpoint(*r)
	})
	return eventstore.ListCheckpointsResult{Checkpoints: all, Retention: s.Settings.Retention},
		s.failed("outbox: read positions", err)
}

// ReplaceCheckpoints implements eventstore.Relay.
func (s *Store) ReplaceCheckpoints(
	ctx context.Context, p eventstore.ReplaceCheckpointsParams,
) (eventstore.ReplaceCheckpointsResult, error) {
	err := s.engine.Write(ctx, func(db Queries) error {
		if err := SaveCheckpoints(ctx, db, p.Save); err != nil {
			return err
		}
		for _, c := range p.Delete {
			q := query.DeleteCheckpointParams{ID: c.ID, Revision: c.Revision}
			if err := db.DeleteCheckpoint(ctx, q); err != nil {
				return err
			}
		}
		return nil
	})
	return eventstore.ReplaceCheckpointsResult{}, s.failed("outbox: write positions", err)
}

// SaveCheckpoints inserts or updates checkpoints, one by one.
func SaveCheckpoints(ctx context.Context, db query.Common, all []eventstore.Checkpoint) error {
	for _, c := range all {
		if err := db.SaveCheckpoint(ctx, query.SaveCheckpointParams(c)); err != nil {
			return err
		}
	}
	return nil
}

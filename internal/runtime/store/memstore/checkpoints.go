package memstore

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// ListCheckpoints implements eventstore.Relay.
func (s *Store) ListCheckpoints(
	context.Context, eventstore.ListCheckpointsParams,
) (eventstore.ListCheckpointsResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return eventstore.ListCheckpointsResult{Checkpoints: slices.Clone(s.checkpoints)}, nil
}

// ReplaceCheckpoints implements eventstore.Relay.
func (s *Store) ReplaceCheckpoints(
	_ context.Context, p eventstore.ReplaceCheckpointsParams,
) (eventstore.ReplaceCheckpointsResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saveCheckpoints(p.Save)
	for _, gone := range p.Delete {
		s.checkpoints = slices.DeleteFunc(s.checkpoints, func(c eventstore.Checkpoint) bool {
			return c.ID == gone.ID && c.Revision == gone.Revision
		})
	}
	return eventstore.ReplaceCheckpointsResult{}, nil
}

// saveCheckpoints inserts or updates checkpoints. The caller holds mu.
func (s *Store) saveCheckpoints(all []eventstore.Checkpoint) {
	for _, c := range all {
		hasID := func(stored eventstore.Checkpoint) bool { return stored.ID == c.ID }
		if n := slices.IndexFunc(s.checkpoints, hasID); n >= 0 {
			s.checkpoints[n].Revision, s.checkpoints[n].Positions = c.Revision, c.Positions
			continue
		}
		if c.BeganAt.IsZero() {
			c.BeganAt = time.Now()
		}
		s.checkpoints = append(s.checkpoints, c)
	}
}

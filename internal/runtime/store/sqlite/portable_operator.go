package sqlite

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
)

func nextAttempt(r *outboxdb.FindEventsRow) time.Time {
	if r.NextAt == 0 {
		return time.Time{}
	}
	return fromTime(r.NextAt)
}

func (s *Store) diagnoseShards(ctx context.Context, problems []string) ([]string, error) {
	moved, err := s.db.KeysMove(ctx, toInt(s.settings.Shards))
	if moved != 0 {
		problems = append(problems, "the catalogue changes the number of shards, which would "+
			"move keys that have pending events: drain the outbox first")
	}
	return problems, err
}

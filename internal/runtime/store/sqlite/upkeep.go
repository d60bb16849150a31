package sqlite

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

func (s *Store) compact(ctx context.Context) error { return s.file.Checkpoint(ctx) }

// Listen implements storage.Store.
func (s *Store) Listen(ctx context.Context, p storage.ListenParams) (storage.ListenResult, error) {
	return storage.ListenResult{}, s.failed("outbox: listen", s.file.Listen(ctx, p))
}

func (s *Store) purgeSent(ctx context.Context, p storage.PurgeParams) (int64, error) {
	return s.change(ctx, (*queries).PurgeSentBefore,
		outboxdb.PurgeSentBeforeParams{Before: toTime(p.Before), Count: toInt(p.Limit)})
}

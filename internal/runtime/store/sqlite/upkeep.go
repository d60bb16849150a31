package sqlite

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/queries"
)

func (s *engine) Compact(ctx context.Context) error { return s.file.Checkpoint(ctx) }

// Listen implements eventstore.Relay.
func (s *engine) Listen(
	ctx context.Context, p eventstore.ListenParams,
) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, s.failed("outbox: listen", s.file.Listen(ctx, p))
}

func (s *engine) PurgeSent(ctx context.Context, p eventstore.PurgeParams) (n int64, err error) {
	q := queries.PurgeSentBeforeParams{Before: p.Before, Count: int64(p.Limit)}
	err = s.file.Transact(ctx, func(tx *sql.Tx) (err error) {
		n, err = s.queriesOn(tx).PurgeSentBefore(ctx, q)
		return err
	})
	if err != nil { // a failed commit has deleted nothing
		return 0, err
	}
	return n, nil
}

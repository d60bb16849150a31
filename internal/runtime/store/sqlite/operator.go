package sqlite

import (
	"context"
	"math"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

func findEvents(
	db *queries, ctx context.Context, q outboxdb.FindEventsParams,
) ([]*outboxdb.FindEventsRow, error) {
	q.SentTo = math.MaxInt64 // a time does not bound the numbers: the clock may have been set back
	return db.FindEvents(ctx, q)
}

type replayDeadParams = outboxdb.CopyFromDeadParams

func replayDead(db *queries, ctx context.Context, q replayDeadParams) (int64, error) {
	if err := db.CopyFromDead(ctx, q); err != nil {
		return 0, err
	}
	return db.DiscardDead(ctx, outboxdb.DiscardDeadParams(q))
}

func editDead(db *queries, ctx context.Context, q outboxdb.EditDeadParams) (int64, error) {
	dead, err := db.EditDead(ctx, q)
	if err != nil {
		return 0, err
	}
	blocking, err := db.EditBlocking(ctx,
		outboxdb.EditBlockingParams{ID: q.ID, Seq: q.Seq, Payload: q.Payload})
	return dead + blocking, err
}

// requiredIndexes lists those whose absence fails verify. The list is closed, so that a database
// that has passed keeps passing. For any other missing index, verify gives a warning.
func (s *Store) requiredIndexes() (names []string) {
	add := func(prefix string, more ...string) {
		for _, name := range more {
			names = append(names, prefix+name)
		}
	}

	add(s.settings.Names.Outbox, "outbox_retry", "outbox_causation", "outbox_delayed_due",
		"outbox_dead_order", "outbox_dead_type_order", "outbox_dead_key_order",
		"outbox_action_began")
	if s.sql.Has(tables.Idempotency) {
		add(s.settings.Names.Idempotency, "idempotency_expiry")
	}
	if s.settings.HasConsumers {
		add(s.settings.Names.Inbox, "inbox_attempt_failed", "inbox_dead_consumer", "inbox_dead_key",
			"inbox_dead_event", "inbox_dead_waiting")
	}
	return names
}

// MissingIndexes describes each index of schema.sql that does not exist.
func (s *Store) MissingIndexes(ctx context.Context) ([]string, error) {
	return s.file.MissingIndexes(ctx, s.settings.Tables.Indexes)
}

// diagnose describes problems that do not stop a relay.
func (s *Store) diagnose(ctx context.Context) ([]string, error) {
	problems, err := s.file.Warnings(ctx)
	if err != nil {
		return nil, err
	}
	missing, err := s.file.MissingIndexes(ctx, s.requiredIndexes())
	if err != nil {
		return nil, err
	}
	return s.diagnoseShards(ctx, append(problems, missing...))
}

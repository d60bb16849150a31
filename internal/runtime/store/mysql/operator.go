package mysql

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// findEvents repeats the limit, because sqlc cannot name the parameter of a LIMIT.
func findEvents(
	db *queries, ctx context.Context, q outboxdb.FindEventsParams,
) ([]*outboxdb.FindEventsRow, error) {
	q.AnyID = toBool(len(q.Ids) == 0)
	q.Count_2, q.Count_3, q.Count_4, q.Count_5 = q.Count, q.Count, q.Count, q.Count
	q.Count_6 = q.Count
	return db.FindEvents(ctx, q)
}

func (db *queries) CountEvents(
	ctx context.Context, q outboxdb.CountEventsParams,
) ([]*outboxdb.CountEventsRow, error) {
	q.AnyID = toBool(len(q.Ids) == 0)
	q.Count, q.Count_2, q.Count_3, q.Count_4 = q.Most, q.Most, q.Most, q.Most
	q.Count_5 = q.Most
	return db.Queries.CountEvents(ctx, q)
}

type replayDeadParams = outboxdb.LockDeadParams

// replayDead locks first, so that it deletes only the dead letters that it has copied.
func replayDead(db *queries, ctx context.Context, q replayDeadParams) (_ int64, err error) {
	if q.Seqs, err = db.LockDead(ctx, q); len(q.Seqs) == 0 {
		return 0, err
	}
	if err := db.CopyFromDead(ctx, outboxdb.CopyFromDeadParams(q)); err != nil {
		return 0, err
	}
	return db.DiscardDead(ctx, outboxdb.DiscardDeadParams(q))
}

func editDead(db *queries, ctx context.Context, q outboxdb.EditDeadParams) (int64, error) {
	n, err := db.CountEditable(ctx, outboxdb.CountEditableParams{ID: q.ID, Seq: q.Seq})
	if n == 0 {
		return 0, err
	}
	return n, cmp.Or(db.EditDead(ctx, q), db.EditBlocking(ctx, outboxdb.EditBlockingParams(q)))
}

// requiredIndexes lists those whose absence fails verify. The list is closed, so that a database
// that has passed keeps passing. For any other missing index, verify gives a warning.
func (s *Store) requiredIndexes() []string {
	names := []string{
		"outbox.outbox_retry", "outbox_delayed.outbox_delayed_due", "outbox_dead.outbox_dead_order",
		"outbox_dead.outbox_dead_type_order", "outbox_dead.outbox_dead_key_order",
	}
	if s.sql.Has(tables.Retention) {
		names = append(names, "outbox_sent.outbox_sent_time")
	}
	if s.sql.Has(tables.Idempotency) {
		names = append(names, "idempotency_key.idempotency_expiry")
	}
	if s.settings.HasJobs {
		names = append(names, "job.job_id", "job.job_due", "job.job_key")
	}
	if s.settings.HasConsumers {
		names = append(names, "inbox_attempt.inbox_attempt_failed",
			"inbox_dead.inbox_dead_consumer", "inbox_dead.inbox_dead_key",
			"inbox_dead.inbox_dead_waiting")
	}
	return names
}

// MissingIndexes describes each index of schema.sql that does not exist.
func (s *Store) MissingIndexes(ctx context.Context) ([]string, error) {
	return s.server.MissingIndexes(ctx, s.settings.Tables.Indexes)
}

// IsWatched reports whether the pool's connections come from innodb.Watch.
func (s *Store) IsWatched(ctx context.Context) bool { return s.server.IsWatched(ctx) }

// ReadSemiSync returns the server's settings and counters of semi-synchronous replication.
func (s *Store) ReadSemiSync(ctx context.Context) (map[string]string, error) {
	return s.server.ReadSemiSync(ctx)
}

// diagnose describes problems that do not stop a relay.
func (s *Store) diagnose(ctx context.Context) ([]string, error) {
	missing, err := s.server.MissingIndexes(ctx, s.requiredIndexes())
	if err != nil {
		return nil, err
	}
	if s.settings.HasJobs {
		locks, err := s.server.MissingJobLocks(ctx)
		if err != nil {
			return nil, err
		}
		missing = append(missing, locks...)
	}
	return s.diagnoseShards(ctx, missing)
}

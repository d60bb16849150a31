package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Settle implements eventstore.Relay, in one transaction and one round trip. Unless there are dead
// letters, the commit does not wait for the disk: if a crash undoes it, the events are
// published again.
func (s *engine) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	var result eventstore.SettleResult
	batch := &pgx.Batch{}
	batch.Queue(readCommitted)
	// After the batch is sent, changed holds the number of the statement's rows.
	queue := func(statement query.Statement, changed *int) {
		batch.Queue(statement.Text, statement.Args...).Exec(func(tag pgconn.CommandTag) error {
			*changed = int(tag.RowsAffected())
			return nil
		})
	}
	if len(p.DeadLetters)+len(p.Blocking) == 0 {
		batch.Queue(queries.PlanSettle)
	} else {
		batch.Queue(queries.PlanWrite)
	}
	if len(p.Published) > 0 {
		remove := s.sql.DeleteEvents
		if s.Settings.Retention > 0 {
			remove = s.sql.MoveEventsToSent
		}
		queue(remove(settledColumns(p, p.Published)), &result.Published)
	}
	if len(p.Discarded) > 0 {
		queue(s.sql.DeleteEvents(settledColumns(p, p.Discarded)), &result.Discarded)
	}
	if len(p.Retries) > 0 {
		queue(s.sql.RetryEvents(retryColumns(p)), &result.Retries)
	}
	if len(p.DeadLetters) > 0 {
		queue(s.sql.MoveEventsToDead(deadColumns(p, p.DeadLetters)), &result.DeadLetters)
	}
	if len(p.Blocking) > 0 {
		queue(s.sql.BlockKeys(deadColumns(p, p.Blocking)), &result.Blocking)
	}
	for _, c := range p.Checkpoints {
		queue(s.sql.SaveCheckpoint(query.SaveCheckpointParams(c)), new(int))
	}
	if err := s.pool.SendBatch(ctx, batch).Close(); err != nil {
		return eventstore.SettleResult{}, s.failed("outbox: settle", err)
	}
	return result, nil
}

func settledColumns(p eventstore.SettleParams, at []storage.Position) queries.DeleteEventsParams {
	q := queries.DeleteEventsParams{Relay: p.Relay}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	q.Seqs, q.Ids = sqlstore.EventColumns(at)
	return q
}

func retryColumns(p eventstore.SettleParams) queries.RetryEventsParams {
	q := queries.RetryEventsParams{Relay: p.Relay}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	at := make([]storage.Position, len(p.Retries))
	for i, r := range p.Retries {
		at[i] = r.Position
		q.Attempts = append(q.Attempts, r.Attempts)
		q.Interrupted = append(q.Interrupted, r.Interrupted)
		q.DelaysUs = append(q.DelaysUs, r.Delay.Microseconds())
		q.Errors = append(q.Errors, r.Error)
		q.ErrorClasses = append(q.ErrorClasses, r.ErrorClass.StoredWith(r.Error))
	}
	q.Seqs, q.Ids = sqlstore.EventColumns(at)
	return q
}

func deadColumns(
	p eventstore.SettleParams, dead []eventstore.DeadLetterMove,
) queries.MoveEventsToDeadParams {
	q := queries.MoveEventsToDeadParams{Relay: p.Relay}
	q.OwnedShards, q.OwnedFences = ownedColumns(p.Owned)
	at := make([]storage.Position, len(dead))
	for i, d := range dead {
		at[i] = d.Position
		q.Attempts = append(q.Attempts, d.Attempts)
		q.Errors = append(q.Errors, d.Error)
		q.ErrorClasses = append(q.ErrorClasses, d.ErrorClass.StoredWith(d.Error))
	}
	q.Seqs, q.Ids = sqlstore.EventColumns(at)
	return q
}

// EnqueueDue implements eventstore.Relay.
func (s *engine) EnqueueDue(
	ctx context.Context, p eventstore.EnqueueDueParams,
) (eventstore.EnqueueDueResult, error) {
	rows, err := s.db.MoveDueEvents(ctx, queries.MoveDueEventsParams{
		Skip: p.Skip, Count: p.Limit, Since: p.Since,
	})
	if err != nil {
		return eventstore.EnqueueDueResult{}, s.failed("outbox: enqueue delayed events", err)
	}
	r := rows[0]
	return eventstore.EnqueueDueResult{Enqueued: int(r.Moved), Left: int(r.Seen - r.Moved)}, nil
}

package pgcatalog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// repairStatement gives new numbers to the first row of each key that is out of place, and to the
// rows that must follow that row. An identity column cannot be set, so the rows are inserted again.
// The sequence is raised last, because a rollback would not undo that.
const repairStatement = `DO $repair$
DECLARE
	used bigint; numbers bigint[];
BEGIN
	SET LOCAL lock_timeout = '2s';
	LOCK TABLE {table} IN EXCLUSIVE MODE;
	SELECT greatest(last_value, {highest}) INTO used FROM {sequence};
	WITH` + classifyRows + `, compared AS (
		SELECT *, movable AND number < max(number) OVER (PARTITION BY key ORDER BY {rank}, number)
			AS misplaced
		FROM classified
	), chosen AS (
		SELECT *, bool_or(misplaced) OVER (PARTITION BY key ORDER BY {rank}, number) AS moves
		FROM compared
	)
	SELECT coalesce(array_agg(number ORDER BY {rank}, number), '{}') INTO numbers
	FROM chosen WHERE moves AND movable;
	WITH removed AS (
		DELETE FROM {table} t USING unnest(numbers) WITH ORDINALITY AS n(former, place)
		WHERE t.{column} = n.former RETURNING t.*, n.place
	)
	INSERT INTO {table} ({column}, {others}) OVERRIDING SYSTEM VALUE
	SELECT used + place, {others} FROM removed ORDER BY place;
	{dependants}
	PERFORM setval(q.tableoid, used + cardinality(numbers)) FROM {sequence} q;
END $repair$`

// releaseJobs makes each tenant's first job of each changed key ready, because that job may have
// been blocked behind one that now follows it. A runner blocks it again if it still has to wait.
const releaseJobs = `
	UPDATE %[1]s SET state = 'ready', available_at = greatest(available_at, now())
	WHERE state = 'blocked' AND seq = ANY (ARRAY(
		SELECT min(seq) FROM %[1]s WHERE key <> '' AND state IN ('ready', 'blocked')
			AND (queue, key) IN (SELECT queue, key FROM %[1]s WHERE seq > used)
		GROUP BY queue, key, key_tenant));`

const renumberCopies = `
	UPDATE %s SET seq = used + n.place FROM unnest(numbers) WITH ORDINALITY AS n(former, place)
	WHERE seq = n.former;`

// Repair raises the sequence above every stored number, and puts the rows that were written after a
// move behind the copied rows of their keys. It puts jobs in the order of their times, which needs
// no trace of the move. Writers wait meanwhile. For movedAt, see Examine.
func (s Sequence) Repair(ctx context.Context, store eventstore.Postgres, movedAt time.Time) error {
	rank, dependants := "late", ""
	if s.NumbersJobs() {
		rank, dependants = "time", fmt.Sprintf(releaseJobs, s.Table)
		for _, table := range s.Copies {
			dependants += fmt.Sprintf(renumberCopies, table)
		}
	}
	_, err := store.QuerySchema(ctx, s.expand(repairStatement, movedAt, "{rank}", rank,
		"{highest}", s.highest(s.Copies), "{others}", s.Others, "{dependants}", dependants))
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("the sequence %s: %w", s.Name, err)
	}
	return nil
}

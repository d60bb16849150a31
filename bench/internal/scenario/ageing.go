package scenario

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// readsAgainstATenth compares the rows that are read among some old rows and among a tenth of them.
func readsAgainstATenth(
	ctx context.Context, l *lab.Lab, what string, old int,
	reads func(ctx context.Context, db *lab.Database, old int) (float64, error),
) (r report.Result, _ error) {
	among := func(n int) jobRound {
		return onJobTables(ctx, l, func(ctx context.Context, db *lab.Database) (float64, error) {
			return reads(ctx, db, n)
		})
	}
	rows, err := interleave(lab.Pick(l, 3, 1), among(old/10), among(old))
	if err != nil {
		return r, err
	}
	r.Claims = []report.Claim{{
		What:   fmt.Sprintf(what, report.Number(float64(old)), report.Number(float64(old/10))),
		Values: rows[1].Over(rows[0]), Unit: "×", Bound: report.AtMost(1.5),
		Detail: fmt.Sprintf("%.0f against %.0f", rows[1].Median(), rows[0].Median()),
	}}
	return r, nil
}

// rowsRead calls f with a pool of its own, and returns how many rows and index entries of the
// store's tables that pool has read. Earlier sessions must have reported their figures.
func rowsRead(ctx context.Context, db *lab.Database, f func(*pgxpool.Pool) error) (float64, error) {
	const query = `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE application_name = 'counted' AND datname = current_database()),
		(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes)::float8 +
		(SELECT sum(seq_tup_read) FROM pg_stat_user_tables)::float8`
	var before, after float64
	if err := db.QueryRow(ctx, query).Scan(nil, &before); err != nil {
		return 0, err
	}
	config := db.Config()
	config.ConnConfig.RuntimeParams["application_name"] = "counted"
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return 0, err
	}
	err = f(pool)
	pool.Close() // a session is sure to report its figures only when it ends
	for open := true; open && err == nil && wait(ctx, 200*time.Millisecond); {
		err = db.QueryRow(ctx, query).Scan(&open, &after)
	}
	return after - before, errors.Join(err, ctx.Err())
}

// listAmongDoneJobs shows that done jobs do not slow a list of live ones.
func listAmongDoneJobs(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return readsAgainstATenth(ctx, l, "rows read by jobs list --state retrying among %s done "+
		"jobs, against %s", 400_000, listReads)
}

func listReads(ctx context.Context, db *lab.Database, done int) (float64, error) {
	_, err := rowsRead(ctx, db, func(pool *pgxpool.Pool) error {
		_, err := pool.Exec(ctx, fmt.Sprintf(`
			INSERT INTO job (id, queue, type, version, state, attempts, payload, available_at)
			SELECT gen_random_uuid(), 'chores', 'chore.call', 1,
				CASE WHEN n > %d THEN 'ready' ELSE 'done' END, 1, '{}', now() + interval '1 day'
			FROM generate_series(1, %[1]d + 10) AS n;
			ANALYZE job`, done))
		return err
	})
	if err != nil {
		return 0, err
	}
	return rowsRead(ctx, db, func(pool *pgxpool.Pool) error {
		var out strings.Builder
		config := operate.Config{Service: service.Config{Store: payments.NewStore(pool)}}
		operate.Run(ctx, config, operate.Process{
			Args: []string{"jobs", "list", "--state", "retrying"}, Stdout: &out, Stderr: &out,
		})
		if strings.Count(out.String(), "retrying") != 10 {
			return fmt.Errorf("bench: jobs list did not find the ten jobs: %s", &out)
		}
		return nil
	})
}

// pollsUnderOldSnapshot shows that deleted delayed events do not slow the relay's poll.
func pollsUnderOldSnapshot(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return readsAgainstATenth(ctx, l, "rows read per poll of a relay beside a snapshot that keeps "+
		"%s delayed events, against %s", 200_000, pollReads)
}

// pollingStore leaves out a relay's two statements that run every ten seconds and read whole
// indexes, so that only the polls are measured. It repeats an earlier result of one of them.
type pollingStore struct {
	*storetest.Store
	oldest eventstore.FindOldestDueResult
	polls  atomic.Int64
}

func (s *pollingStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *pollingStore) FindOldestDue(
	context.Context, eventstore.FindOldestDueParams,
) (eventstore.FindOldestDueResult, error) {
	return s.oldest, nil
}

func (*pollingStore) CountBacklog(
	context.Context, storage.CountBacklogParams,
) (storage.CountBacklogResult, error) {
	return storage.CountBacklogResult{}, eventstore.ErrUnsupported
}

// Read and EnqueueDue skip the polls that a starting relay may make before it has that result.
func (s *pollingStore) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	if p.Status != nil && p.Status.DelayedSince.IsZero() {
		return eventstore.ReadResult{}, nil
	}
	if p.Status != nil {
		s.polls.Add(1)
	}
	return s.Store.Read(ctx, p)
}

func (s *pollingStore) EnqueueDue(
	ctx context.Context, p eventstore.EnqueueDueParams,
) (eventstore.EnqueueDueResult, error) {
	if p.Since.IsZero() {
		return eventstore.EnqueueDueResult{}, nil
	}
	return s.Store.EnqueueDue(ctx, p)
}

func pollReads(ctx context.Context, db *lab.Database, deleted int) (float64, error) {
	old, err := db.BeginTx(ctx, pgx.TxOptions{
		BeginQuery: "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1",
	})
	if err != nil {
		return 0, err
	}
	defer func() { _ = old.Rollback(ctx) }()
	store := new(pollingStore)
	_, err = rowsRead(ctx, db, func(pool *pgxpool.Pool) error {
		_, err := pool.Exec(ctx, fmt.Sprintf(`
			INSERT INTO outbox_delayed (due_at, shard, id, type, version, topic, key, payload,
				content_type)
			SELECT now() - n * interval '100 ms' - interval '1 minute', 0, gen_random_uuid(),
				'charge.created', 1, 'charges', '', '{}', 'application/json'
			FROM generate_series(1, %d) AS n;
			DELETE FROM outbox_delayed`, deleted))
		if err == nil {
			store.oldest, err = parts.Of(payments.NewStore(pool)).DueFinder.
				FindOldestDue(ctx, eventstore.FindOldestDueParams{})
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	rows, err := rowsRead(ctx, db, func(pool *pgxpool.Pool) error {
		store.Store = storetest.Of(payments.NewStore(pool))
		return store.poll(ctx, 200)
	})
	return rows / float64(store.polls.Load()), err
}

// poll runs an idle relay until it has polled n times.
func (s *pollingStore) poll(ctx context.Context, n int64) error {
	relay, err := outbox.NewRelay(s, new(rival.Counter),
		rival.Silent(outbox.Config{PollInterval: 10 * time.Millisecond}))
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for s.polls.Load() < n && wait(running, time.Millisecond) {
		}
		stop()
	}()
	return errors.Join(relay.Run(running), ctx.Err())
}

package rival

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
)

// NoOpWorkers is the number of workers in River's own benchmark.
const NoOpWorkers = 2000

// Chores is a backlog of jobs with one integer argument.
type Chores struct {
	Jobs, Workers int
	Write         bool          // each job inserts a row in the transaction that completes it
	Retention     time.Duration // of our done jobs; River always keeps its own
}

const (
	createEffects = "CREATE TABLE effect (n bigint);"
	insertEffect  = "INSERT INTO effect VALUES ($1)"
)

// Prepare creates our tables and the backlog.
func (c Chores) Prepare(ctx context.Context, db *lab.Database) error {
	if _, err := db.Exec(ctx, createEffects+fixtures.Schema("postgresql/payments")); err != nil {
		return err
	}
	name := "chore.call"
	if c.Write {
		name = "chore.write"
	}
	// The ids ascend, like the version 7 UUIDs of enqueued jobs.
	_, err := db.Exec(ctx, `
		INSERT INTO job (id, queue, type, version, payload, retention_us, available_at)
		SELECT lpad(to_hex(n), 32, '0')::uuid, 'chores', $2, 1,
			convert_to('{"n":' || n || '}', 'UTF8'), $3, clock_timestamp()
		FROM generate_series(1, $1::integer) AS n`, c.Jobs, name, c.Retention.Microseconds())
	return errors.Join(err, db.Analyse(ctx))
}

// Run returns the times from a runner's start until each tenth of the jobs is stored as done.
func (c Chores) Run(ctx context.Context, pool *pgxpool.Pool) (tenths []time.Duration, err error) {
	var warning firstWarning
	q := payments.ChoresQueue(choreWorker{})
	q.Workers = c.Workers
	r, err := jobs.NewRunner(payments.NewStore(pool), jobs.Config{Logger: warning.logger()}, q)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	began, ended := time.Now(), make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	for len(tenths) < 10 {
		select {
		case err := <-ended:
			return nil, errors.Join(err, ctx.Err(), warning.err())
		case <-time.After(2 * time.Millisecond):
		}
		for len(tenths) < r.Stats().Done*10/c.Jobs {
			tenths = append(tenths, time.Since(began))
		}
	}
	stop()
	return tenths, errors.Join(<-ended, warning.err())
}

// Check returns an error unless Run has done every job once.
func (c Chores) Check(ctx context.Context, db *lab.Database) error {
	return errors.Join(noneLeft(ctx, db, "SELECT count(*) FROM job WHERE state <> 'done'"),
		c.checkEffects(ctx, db))
}

func (c Chores) checkEffects(ctx context.Context, db *lab.Database) error {
	if !c.Write {
		return nil
	}
	return noneLeft(ctx, db, fmt.Sprintf("SELECT abs(count(*) - %d) FROM effect", c.Jobs))
}

type choreWorker struct{}

func (choreWorker) RunChoreCallV1(
	context.Context, payments.ChoreCallJob, payments.ChoreCallV1,
) error {
	return nil
}

func (choreWorker) RunChoreWriteV1(
	ctx context.Context, tx payments.ChoreWriteTx, a payments.ChoreWriteV1,
) error {
	_, err := tx.Exec(ctx, insertEffect, a.N)
	return err
}

type riverChore struct {
	N int64 `json:"n"`
}

func (riverChore) Kind() string { return "chore" }

// RunRiver creates the same backlog for River, and returns how long River takes to complete it.
func (c Chores) RunRiver(
	ctx context.Context, db *lab.Database, cooldown time.Duration,
) (time.Duration, error) {
	if err := (River{}).Prepare(ctx, db); err != nil {
		return 0, err
	}
	_, err := db.Exec(ctx, createEffects+fmt.Sprintf(`
		INSERT INTO river_job (kind, args, max_attempts, scheduled_at)
		SELECT 'chore', jsonb_build_object('n', n), 25, clock_timestamp()
		FROM generate_series(1, %d) AS n`, c.Jobs))
	if err = errors.Join(err, db.Analyse(ctx)); err != nil {
		return 0, err
	}
	var warning firstWarning
	config := workingConfig(river.Config{
		FetchCooldown: cooldown, FetchPollInterval: cooldown, Logger: warning.logger(),
	}, c.Workers, nil)
	river.AddWorker(config.Workers, c.riverWorker(db))
	client, err := river.NewClient(riverpgxv5.New(db.Pool), config)
	if err != nil {
		return 0, err
	}
	took, err := timeRiver(ctx, db, client, &warning, c.Jobs)
	return took, errors.Join(err, c.checkEffects(ctx, db))
}

func (c Chores) riverWorker(db *lab.Database) river.Worker[riverChore] {
	return river.WorkFunc(func(ctx context.Context, j *river.Job[riverChore]) error {
		if !c.Write {
			return nil
		}
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, insertEffect, j.Args.N); err != nil {
				return err
			}
			_, err := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, j)
			return err
		})
	})
}

package child

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
)

// Work runs n pending no-op jobs in a separate process, and returns its report.
func Work(ctx context.Context, url string, n int) (Report, error) {
	reports, err := runJob(ctx, 1, job{URL: url, Jobs: n}, func(f *Fleet) error {
		return f.Await(ctx, func(all []Progress) bool { return all[0].Settled == int64(n) })
	})
	if err != nil {
		return Report{}, err
	}
	return reports[0], nil
}

func (j job) work(ctx context.Context, out *json.Encoder) error {
	record, err := createRecord(j.Record) // empty, but the parent reads it
	if err != nil {
		return err
	}
	pool, err := pgxpool.New(ctx, j.URL)
	if err = errors.Join(err, record.close()); err != nil {
		return err
	}
	defer pool.Close()
	tenths, err := rival.Chores{Jobs: j.Jobs, Workers: rival.NoOpWorkers}.Run(ctx, pool)
	if err != nil {
		return err
	}
	r, err := newReport()
	r.Tenths = tenths
	err = errors.Join(err, out.Encode(line{Progress: Progress{Settled: int64(j.Jobs)}, Report: &r}))
	<-ctx.Done()
	return err
}

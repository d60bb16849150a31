//go:build servers

package jobs_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestEightWritersOfUniqueJobsAllCommit(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		const values = 18
		w, kinds := newWorld(t, engine), []string{"pending", "unfinished", "period"}
		var running, runs, asked [values]atomic.Int64
		q := jobs.Queue{Name: "q"}
		for _, kind := range kinds {
			q.Routes = append(q.Routes, jobs.Route{
				Type: uniqueJob{Kind: kind}.OutboxJob().Type,
				Run: func(ctx context.Context, _ *jobs.Attempt, a jobs.Args) error {
					n := a.(uniqueJob).N
					defer running[n].Add(-1)
					w.want("beside a twin", running[n].Add(1) > 1 && kind != "pending", false)
					w.want("twice in a window", runs[n].Add(1) > 1 && kind == "period", false)
					return w.db.PingContext(ctx)
				},
			})
		}
		open(t, w.url).start(jobs.Config{}, q)
		open(t, w.url).start(jobs.Config{}, q)
		// The first pool has no connection to spare.
		pools := []*world{open(t, w.url), open(t, w.url)}
		var writers sync.WaitGroup
		for i := range 8 {
			app, random := pools[i/poolSize], rand.New(rand.NewPCG(uint64(i), 0))
			writers.Go(func() {
				for range 20 {
					w.want("transaction", app.withSnapshot(engine, func(tx any) error {
						var all []uniqueJob
						for _, n := range random.Perm(values)[:3] {
							asked[n].Add(1)
							a := uniqueJob{Kind: kinds[n%3], By: fmt.Sprint(n), N: int64(n)}
							all = append(all, a)
						}
						_, err := jobs.EnqueueMany(t.Context(), app.store, tx, all)
						return err
					}), nil)
				}
			})
		}
		writers.Wait()
		w.await("SELECT seq FROM job WHERE state <> 'done'")
		for n := range values {
			w.want(fmt.Sprint("value ", n, " ran"), runs[n].Load() > 0, asked[n].Load() > 0)
		}
	})
}

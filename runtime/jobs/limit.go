package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

const (
	// leasePrefix begins the control rows named lease:QUEUE:DURATION, which hold the time of the
	// last full count by a runner with that lease.
	leasePrefix = "lease:"
	// recountInterval is the longest time between a full count and a claim that relies on it.
	recountInterval = 5 * time.Second
	// manyFinished is the number of index entries of finished jobs that makes a full count costly.
	manyFinished = 500
)

// tally tracks the running jobs of a limited queue, in all runners.
//
// Each claim normally counts them all. That is costly while an old snapshot keeps the index entries
// of finished jobs, so most claims then only add the jobs that have started since the previous one.
// The index is ordered by the end of the lease. To know where those jobs begin, runners publish the
// length of their leases. Release 0.3 does not, so the shortcut is used only when necessary.
type tally struct {
	seqs          []int64   // include every job that was running at the last update
	updated, full time.Time // the last update and the last full count, by the database's clock
	costly        bool      // a full count reads many entries of finished jobs
}

// withinLimit returns how many of n jobs the queue's limit lets start. The caller holds the queue's
// lock, and must clear q.running unless the transaction commits.
func (q *queue) withinLimit(ctx context.Context, s jobstore.Statements, n int) (int, error) {
	if q.Limit == 0 {
		return n, nil
	}
	rows, now, err := readControls(ctx, s)
	if err != nil {
		return 0, err
	}
	t := &q.running
	scan := jobstore.Scan{Queue: q.Name, State: jobstore.Running, Ahead: anyTime, Limit: 1 << 30}
	switch {
	case now.Before(t.updated) || now.Sub(t.full) > recountInterval:
		*t = tally{updated: now, full: now}
		err = setControlTime(ctx, s, leasePrefix+q.Name+":"+q.r.config.Lease.String(), now)
		// A single writer sees no finished jobs, whatever snapshots are open.
		if err == nil && !q.r.db.SingleWriter() {
			err = t.countAndMeasure(ctx, s, scan)
			return min(n, q.Limit-len(t.seqs)), err
		}
	case !t.costly:
		t.seqs = nil
	default:
		scan.Since = t.updated.Add(q.shortestLease(rows, now))
	}
	if err != nil {
		return 0, err
	}
	started, err := s.Due(ctx, scan)
	if err != nil {
		return 0, err
	}
	if len(t.seqs) > 0 && len(t.seqs)+len(started)+n > min(q.Limit, batchSize) {
		t.seqs, err = s.Seeker().StillRunning(ctx, t.seqs)
	}
	for _, j := range started {
		t.seqs = append(t.seqs, j.Seq)
	}
	slices.Sort(t.seqs)
	t.seqs, t.updated = slices.Compact(t.seqs), now
	return min(n, q.Limit-len(t.seqs)), err
}

// countAndMeasure makes a full count, and sets t.costly. It repeats a costly count, because the
// first one may only have been delayed, or have cleared entries that no snapshot needs.
func (t *tally) countAndMeasure(
	ctx context.Context, s jobstore.Statements, scan jobstore.Scan,
) error {
	for range 2 {
		before, err := s.Seeker().IndexReads(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		running, err := s.Due(ctx, scan)
		if err != nil {
			return err
		}
		slow := time.Since(began) > slowProbe
		t.seqs = nil
		for _, j := range running {
			t.seqs = append(t.seqs, j.Seq)
		}
		after, err := s.Seeker().IndexReads(ctx)
		t.costly = after < 0 && slow || int(after-before)-len(running) > manyFinished
		if !t.costly || err != nil {
			return err
		}
	}
	return nil
}

// shortestLease returns the shortest lease with which a runner may recently have started a job.
func (q *queue) shortestLease(rows controls, now time.Time) time.Duration {
	shortest := q.r.config.Lease
	for name, row := range rows {
		text, ok := strings.CutPrefix(name, leasePrefix+q.Name+":")
		// The other runner's claim and this runner's update may each follow a whole interval.
		if !ok || now.Sub(row.LastTick) > 2*recountInterval {
			continue
		}
		if lease, err := time.ParseDuration(text); err == nil {
			shortest = min(shortest, lease)
		}
	}
	return shortest.Truncate(time.Microsecond)
}

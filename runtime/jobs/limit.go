package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
)

const (
	// leasePrefix begins the control rows named lease:QUEUE:DURATION, which hold the time of the
	// last full count by a runner with that lease.
	leasePrefix = "lease:"
	// recountInterval is the longest time between a full count and a claim that relies on it.
	recountInterval = 5 * time.Second
)

// tally tracks the running jobs of a limited queue, in all runners.
//
// A full count is slow while an old snapshot keeps the index entries of finished jobs, so most
// claims only add the jobs that have started since the previous claim. The index is ordered by the
// end of the lease. To know where those jobs begin, runners publish the length of their leases.
type tally struct {
	seqs          []int64   // include every job that was running at the last update
	updated, full time.Time // the last update and the last full count, by the database's clock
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
	scan := jobstore.Scan{Queue: q.Name, State: StateRunning, Ahead: anyTime, Limit: 1 << 30}
	switch {
	case now.Before(t.updated) || now.Sub(t.full) > recountInterval:
		*t = tally{full: now}
		err = setControlTime(ctx, s, leasePrefix+q.Name+":"+q.r.config.Lease.String(), now)
	case s.Seeker() == nil || q.r.db.SingleWriter(): // whose writer sees no finished jobs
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

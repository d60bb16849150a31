package jobs

import (
	"cmp"
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// At most one job holds each unique value. A job that cannot take its value without waiting is
// stored as a standby: it is ready, so it keeps its place in its key, but no release claims its
// priority. A runner later merges it into the holder or admits it. See doc.go.

// The values of the unique_while column.
const (
	whilePending    = "pending"
	whileUnfinished = "unfinished"
	whilePeriod     = "period"
	// A shadow is the standby of an enqueue that was reported as a duplicate. It runs if its twin
	// no longer covers it once it has committed; see offer.needsShadow.
	whileShadow = "shadow"
)

// firstStandby is the lowest priority of a standby.
const firstStandby = 1 << 30

// standbyPriority is a hash of the value, so that the index of due jobs finds a value's standbys.
func standbyPriority(value outbox.ID) int {
	return firstStandby + int(binary.BigEndian.Uint32(value[12:])>>3)
}

// guardOf returns the lock that a transaction tries to take before it writes a value, or 0.
func guardOf(value outbox.ID) int {
	if value == uuid.Nil {
		return 0
	}
	return 1 + standbyPriority(value)%1024
}

// guardValue tries to take the lock of a unique value. On MySQL the lock is a row of job_lock, on
// which a role from before that table has no rights. The unique index still keeps such a role from
// inserting duplicates, but makes it wait for the transaction of a concurrent twin.
func guardValue(ctx context.Context, e jobstore.Editor, value outbox.ID) (jobstore.Guard, error) {
	g, err := e.Guard(ctx, guardOf(value))
	if !handlertx.IsDenied(err) || deniedAndAborted(err) {
		return g, err
	}
	warnOfDeniedLocks()
	return e.Guard(ctx, 0)
}

// deniedAndAborted reports whether PostgreSQL has refused a statement for lack of rights. Unlike
// MySQL, it then aborts the transaction.
func deniedAndAborted(err error) bool { return handlertx.SQLState(err) == "42501" }

var warnOfDeniedLocks = sync.OnceFunc(func() {
	slog.Warn("jobs: unique jobs can wait for each other's transactions; " +
		"grant SELECT and UPDATE on job_lock")
})

// record is a stored job with its headers decoded.
type record struct {
	jobstore.Record
	meta headers
	held outbox.ID // the stored value of Unique
}

func recordOf(r *jobstore.Record, err error) (*record, error) {
	if r == nil || err != nil {
		return nil, err
	}
	return &record{Record: *r, meta: decodeHeaders(r.Headers), held: r.Unique}, nil
}

func (r *record) standby() bool { return r.State == jobstore.Ready && r.Priority >= firstStandby }
func (r *record) shadow() bool  { return r.UniqueWhile == whileShadow }
func (r *record) waiting() bool { return r.State == jobstore.Ready || r.State == jobstore.Blocked }
func (r *record) done() bool    { return cmp.Or(r.Outcome, r.State) == jobstore.Done }

// live reports whether the job is still expected to do its work.
func (r *record) live() bool {
	return r.State.Unfinished() && !r.Cancel && !strings.HasPrefix(r.Error, dyingText)
}

// replaceable reports whether a twin from ReplaceTx cancels the job. A request's key refers to its
// job's id, so another job could not answer it.
func (r *record) replaceable() bool { return !r.done() && !r.meta.Request }

// isSuccessorOf reports whether the other job's handler enqueued the job, which has other work.
func (r *record) isSuccessorOf(other *record) bool {
	return r.meta.Parent != uuid.Nil && r.meta.Parent == other.ID
}

func (r *record) sharesKey(other *record) bool {
	return r.order().IsOrderedWith(other.order())
}

func (r *record) order() ordering.Key {
	return ordering.Key{Tenant: r.KeyTenant, Topic: r.Queue, Text: r.Key}
}

// while returns how long the job is unique, also if it is a shadow.
func (r *record) while() string {
	if r.shadow() {
		return cmp.Or(r.meta.While, whilePending)
	}
	return r.UniqueWhile
}

// promote turns a standby into an ordinary job.
func (r *record) promote() {
	if r.shadow() {
		r.UniqueWhile, r.Retention = r.while(), r.meta.Retain
	}
	r.Priority, r.meta.Into = cmp.Or(r.meta.Priority, priorityNormal), uuid.Nil
}

// demote turns a job into a standby, which a runner merges or admits.
func (r *record) demote() {
	r.meta.Priority = cmp.Or(r.meta.Priority, max(r.Priority, priorityHigh))
	r.meta.Unique = cmp.Or(r.meta.Unique, r.Unique)
	r.meta.Replace = false // it has already cancelled the jobs that it replaces
	r.State, r.Priority, r.Unique = jobstore.Ready, standbyPriority(r.meta.Unique), uuid.Nil
}

func (r *record) save(ctx context.Context, e jobstore.Editor) error {
	held := r.held
	r.meta.Unique = cmp.Or(r.meta.Unique, held)
	r.Headers, r.held = r.meta.encode(), r.Unique
	return e.Save(ctx, &r.Record, held)
}

// retain keeps a locked job for at least d after it is done.
func (r *record) retain(ctx context.Context, e jobstore.Editor, d time.Duration) error {
	if r.Retention >= d {
		return nil
	}
	if r.Retention = d; r.State == jobstore.Done {
		r.AvailableAt = r.Now.Add(d)
	}
	return r.save(ctx, e)
}

// standbys returns up to limit standbys of a value, in enqueue order.
func standbys(
	ctx context.Context, e jobstore.Editor, queue string, value outbox.ID, limit int,
) (all []*record, err error) {
	p := standbyPriority(value)
	rows, err := e.Ranked(ctx,
		jobstore.Range{Queue: queue, State: jobstore.Ready, From: p, To: p, Limit: limit})
	for _, row := range rows {
		if r, _ := recordOf(row, nil); r.meta.Unique == value {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *record) int { return cmp.Compare(a.Seq, b.Seq) })
	return all, err
}

// rule decides which jobs are duplicates. It caches its reads, so it serves a single decision or
// one locked batch.
type rule struct {
	e    jobstore.Editor
	next map[jobstore.KeyScan]int64
	// bounded makes covers return false rather than read a key's whole backlog.
	bounded bool
}

func newRule(e jobstore.Editor) rule { return rule{e: e, next: map[jobstore.KeyScan]int64{}} }

// covers reports whether twin, which has the same unique value, will do j's work or has done it
// within their window.
func (u rule) covers(ctx context.Context, twin, j *record) (_ bool, err error) {
	switch {
	case twin == nil || twin.shadow():
		return false, nil
	case twin.UniqueWhile == whilePeriod:
		return twin.live() || twin.done(), nil
	case !twin.live() || j.isSuccessorOf(twin) || twin.isSuccessorOf(j):
		return false, nil
	case !twin.sharesKey(j):
		return true, nil
	}
	// A job between the two may undo the first one's work.
	scan := jobstore.KeyScan{
		Queue: j.Queue, Key: j.Key, KeyTenant: j.KeyTenant, After: min(twin.Seq, j.Seq),
		ExceptPriority: standbyPriority(j.meta.Unique), Bounded: u.bounded,
	}
	if j.while() == whileUnfinished && !j.meta.SetsState {
		scan.ExceptType = j.Type // capturing an account's other charge must not repeat this one
	}
	next, known := u.next[scan]
	if !known {
		if next, err = u.e.Next(ctx, scan); err != nil {
			return false, err
		}
		u.next[scan] = next
	}
	return next == 0 || next >= max(twin.Seq, j.Seq), nil
}

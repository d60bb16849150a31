// Package jobrows decodes the state that a runner keeps in the tables of jobs, and that status
// and the operators' commands read: death handlers, chosen due times, queues and counts.
package jobrows

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/census"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

const (
	// PriorityDeathDue marks a dead job that was cancelled, and whose death handler has not
	// committed. The job keeps the mark if its queue has no such handlers.
	PriorityDeathDue = 1
	// DeathFailedText starts the error of such a job once its handler has failed.
	DeathFailedText = "jobs: cancelled, but its death handler is failing"
)

// DeathsDue returns a queue's first jobs that have PriorityDeathDue, oldest first.
func DeathsDue(ctx context.Context, e jobstore.Editor, queue string) ([]*jobstore.Record, error) {
	return e.Ranked(ctx, jobstore.Range{
		Queue: queue, State: jobstore.Dead, From: PriorityDeathDue, To: PriorityDeathDue,
		Limit: 1000,
	})
}

// DeathsFailing returns those of the due jobs whose handler has failed.
func DeathsFailing(
	ctx context.Context, e jobstore.Editor, queue string,
) ([]*jobstore.Record, error) {
	due, err := DeathsDue(ctx, e, queue)
	untried := func(r *jobstore.Record) bool { return !strings.HasPrefix(r.Error, DeathFailedText) }
	return slices.DeleteFunc(due, untried), err
}

// Rescheduling is the part of a failed job's stored headers that tells a due time that a caller
// chose from the end of a backoff, which operators may skip.
type Rescheduling struct {
	Rescheduled time.Time `json:"rescheduled,omitzero"` // the due time that was chosen
}

// IsRescheduled reports whether a job is still due at the time that was chosen for it.
func IsRescheduled(r *jobstore.Record) bool {
	var m Rescheduling
	return json.Unmarshal([]byte(r.Headers), &m) == nil &&
		r.AvailableAt.Sub(m.Rescheduled).Abs() < time.Millisecond // databases round times
}

// ValuesOf returns the headers that a job got from its enqueuer, given its headers column.
func ValuesOf(stored string) map[string]string {
	var column struct {
		Values map[string]string `json:"values"`
	}
	_ = json.Unmarshal([]byte(stored), &column) // the column is empty if the job has none
	return column.Values
}

// The name of a row of job_control is one of these stored prefixes and the queue's name.
const (
	// QueuePrefix names the row with the queue's pause. Runners also use that row as a lock.
	QueuePrefix = "queue:"
	// SeenPrefix names the row whose LastTick is the time at which a runner last ran the queue.
	SeenPrefix = "worker:"
)

// Queue is what the rows say about a queue.
type Queue struct {
	Paused   bool
	Seen     bool // a runner has run the queue
	LastSeen time.Time
}

// QueueOf decodes the rows of a queue.
func QueueOf(queue string, rows []jobstore.Control) (s Queue) {
	for _, row := range rows {
		switch row.Name {
		case QueuePrefix + queue:
			s.Paused = row.Paused
		case SeenPrefix + queue:
			s.Seen, s.LastSeen = true, row.LastTick
		}
	}
	return s
}

// Counted is a database whose counts are completed by a census.
type Counted struct {
	jobstore.DB
	Census *census.Census
	Limit  int // as for census.Count
}

// Count implements jobstore.Statements. It ignores s.Limit.
func (db Counted) Count(ctx context.Context, s jobstore.Scan) ([]jobstore.Count, error) {
	return census.Count(ctx, db.Census, string(s.State)+" jobs of queue "+s.Queue, db.Limit,
		func(ctx context.Context, limit int) (counts []jobstore.Count, rows int, err error) {
			scan := s
			scan.Limit = limit
			counts, err = db.DB.Count(ctx, scan)
			for _, c := range counts {
				rows += c.Jobs
			}
			return counts, rows, err
		})
}

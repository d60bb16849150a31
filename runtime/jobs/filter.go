package jobs

import (
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Filter selects jobs. Zero fields match every job.
type Filter struct {
	IDs              []storage.ID
	Queue, Type, Key string // Type has no version
	Version          int
	State            State
	Error            string         // text within the last error
	ErrorParts       []string       // texts within the last error, in this order
	Header           storage.Header // one of Status.Headers
	Since, Before    time.Time      // when the job died or, if it is not dead, was enqueued
	Unfinished       bool           // only jobs that are waiting or running
	Retrying         bool           // only jobs for which Status.Retrying is true
	Cancelled        *bool          // only jobs whose Status.Cancelled has this value
	After            int64          // a Seq
	Payloads         bool           // also read Args, Result and Failure
	// MaxPayload, if it is positive, leaves those three out if they have more bytes together.
	MaxPayload int
}

// Backlog counts the jobs of one queue and type that are not done.
type Backlog struct {
	Queue, Type string
	// Each job is in one of these counts. A job in the state Ready is retrying if it has failed,
	// and is otherwise ready or delayed.
	Ready, Delayed, Retrying, Blocked, Running, Dead, Cancelled int

	Due    int           // the ready jobs, and the retrying ones whose backoff has ended
	Oldest time.Duration // longest wait of a due job, even if it is blocked
	// OldestUnblocked is the longest wait of a due job that needs only a worker.
	OldestUnblocked time.Duration
}

// ByState returns the counts by the names that the commands and the metrics give their states.
func (b Backlog) ByState() map[string]int {
	return map[string]int{
		"ready": b.Ready, "delayed": b.Delayed, "retrying": b.Retrying, "blocked": b.Blocked,
		"running": b.Running, "dead": b.Dead, "cancelled": b.Cancelled,
	}
}

// ScheduleStatus describes the schedule of a job. Its times are in UTC.
type ScheduleStatus struct {
	Job        string    // without its version
	Cron, Zone string    // the expression and its time zone
	Last       time.Time // the last tick that a runner enqueued; zero if none is recorded
	Next       time.Time // the first unhandled tick; zero until a runner has seen the schedule
	Paused     bool      // by an operator
	Overdue    bool      // Next is over a minute in the past, and the schedule is not paused
}

package catalogue

import (
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// Queue is a group of jobs that share workers.
type Queue struct {
	Name    string
	Doc     string
	GoName  string // Billing
	Workers int    // per process; 0 for the runtime's default
	Limit   int    // across all processes; 0 for none
	Jobs    []*Job
	Pos     diag.Pos
	// At most Rate attempts start in each RatePer, across all processes; 0 for no limit.
	Rate          int
	RatePer       time.Duration
	DeadRetention time.Duration // 0 if dead jobs are kept

	CancelledRetention time.Duration // 0 if DeadRetention applies to cancelled jobs
}

// Job is one version of a job.
type Job struct {
	Name       string // payment.capture
	Version    int
	Doc        string
	Deprecated string
	Queue      *Queue
	GoName     string // of the arguments: PaymentCaptureV1
	// Stem starts the job's other Go names. It is PaymentCapture for version 1, and GoName for
	// later versions.
	Stem         string
	FileName     string // of the arguments and result: payment_capture_v1.gen.go
	Args, Result []*Field
	Transaction  bool          // the handler runs in the transaction that completes the job
	Isolation    string        // "" for the database's default
	Timeout      time.Duration // 0 for the runtime's default
	Retention    time.Duration // 0 if the job is deleted when it is done
	Retry        Retry
	Key          []*Field   // the path to the ordering key, if any
	SharedKey    bool       // the key names something that all tenants share
	OnFailure    string     // hold or park; "" for the default
	Subject      []*Field   // the first of Subjects, if any
	Subjects     [][]*Field // the paths to the ids of the people whom the job is about
	Priority     string     // high, normal or low
	Unique       *Unique
	Schedule     *Schedule
	Emits        []*Event
	Enqueues     []*Job
	Pos          diag.Pos
	OnDead       *DeathHandler // nil if the job declares none
}

// DeathHandler describes the handler whose writes commit with a job's death.
type DeathHandler struct {
	Emits    []*Event
	Enqueues []*Job
}

// TypeName returns the job's name and version: payment.capture@1.
func (j *Job) TypeName() string { return typeName(j.Name, j.Version) }

// Unique defines when a job is a duplicate.
type Unique struct {
	By     [][]*Field // paths to the arguments that are compared
	While  string     // pending or unfinished; "" if Period is set
	Period time.Duration
	// Confirmed means that the author vouches for a setting that seems to drop different work.
	Confirmed bool
}

// Schedule defines when a job is enqueued automatically.
type Schedule struct {
	Cron   string
	Zone   string
	Missed string // last, all or skip
}

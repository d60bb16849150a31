package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/census"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Queue is the state of a job queue.
type Queue struct {
	jobs.Backlog // of all its types
	Seen         Presence
	Paused       bool
	// Failing describes the retrying jobs, the running ones that have failed before, and
	// failingHooks. Unlike a state, it lasts for as long as a job keeps failing.
	Failing Rows
	// Postponed is the longest time since an unfinished job first snoozed or failed.
	Postponed time.Duration
	// Blocker is the job for which the first blocked job waits.
	Blocker Blocker

	postponedJob  outbox.ID // that job, if the time exceeds longPostponed
	awaitingRetry Rows      // the retrying jobs
	failingHooks  Rows      // the cancelled jobs whose death handler has failed
	deadError     string    // of the first dead job

	held     BlockedKeys        // by dead jobs
	suspects []*jobstore.Record // the jobs that may crash the process
	faulted  faultedJob         // zero if none was found
}

// Unfinished returns the number of jobs that are waiting or running.
func (q Queue) Unfinished() int { return q.unblocked() + q.Blocked }

func (q Queue) unblocked() int { return q.Ready + q.Delayed + q.Retrying + q.Running }

// Schedule is the state of a scheduled job.
type Schedule struct {
	jobs.ScheduleStatus
	Type *jobs.Type
}

// Late reports whether the schedule is overdue, or no worker has ever started it.
func (s Schedule) Late() bool { return s.Overdue || !s.Paused && s.Next.IsZero() }

// Jobs counts the jobs that are not done.
type Jobs struct {
	Backlog []jobs.Backlog // by queue and type
	Paused  []string       // the names of the paused controls, such as queue:billing
	Err     error          // why these or the schedules could not be read
}

func (r *Reader) readJobs(ctx context.Context, s *Survey, store *parts.Store) error {
	backlog, err := r.countJobs(ctx, s.Limit)
	var controls []jobstore.Control
	if err == nil {
		s.Jobs.Backlog = backlog
		controls, err = store.Jobs.Controls(ctx)
	}
	if err != nil {
		s.Jobs.Err = err
		return err
	}
	for _, c := range controls {
		if c.Paused {
			s.Jobs.Paused = append(s.Jobs.Paused, c.Name)
		}
	}
	s.Jobs.Err = s.readSchedules(ctx, store)
	return cmp.Or(r.readQueues(ctx, s, store, controls), s.Jobs.Err)
}

func (r *Reader) readQueues(
	ctx context.Context, s *Survey, store *parts.Store, controls []jobstore.Control,
) error {
	queues := queuesOf(jobs.TypesOf(store), s.Jobs.Backlog)
	for _, name := range slices.Sorted(maps.Keys(queues)) {
		q := queues[name]
		q.Queue, q.Seen.Known = name, true
		state := jobrows.QueueOf(name, controls)
		q.Paused = state.Paused
		if state.Seen {
			q.Seen.saw(s.Now.Sub(state.LastSeen))
		}
		for _, p := range s.Processes {
			if slices.Contains(p.Queues, name) {
				q.Seen.saw(p.Ago)
			}
		}
		q.Seen = s.unlessUnknown(q.Seen)
		if err := q.readPostponed(ctx, store.Jobs); err != nil {
			return err
		}
		if err := q.readRetrying(ctx, &r.census, store, s.Now, s.Limit); err != nil {
			return err
		}
		if err := q.readFailingHooks(ctx, store); err != nil {
			return err
		}
		if q.Dead > 0 && !s.OnlyFigures {
			q.deadError = firstDeadError(ctx, store, name)
			if err := q.findHeldKeys(ctx, store); err != nil {
				return err
			}
		}
		if q.Blocked > 0 && !s.OnlyFigures {
			if err := q.findBlocker(ctx, r, s.Now); err != nil {
				return err
			}
		}
		if !s.OnlyFigures {
			if err := q.readSuspects(ctx, store.Jobs); err != nil {
				return err
			}
			if err := q.readFaultedJob(ctx, store); err != nil {
				return err
			}
		}
		s.Queues = append(s.Queues, q)
	}
	return nil
}

func (s *Survey) readSchedules(ctx context.Context, store *parts.Store) error {
	schedules, err := jobs.OperatorOf(store).Schedules(ctx)
	for _, t := range jobs.TypesOf(store) {
		for _, status := range schedules {
			if t.Name == status.Job && t.Cron != "" {
				s.Schedules = append(s.Schedules, Schedule{status, t})
			}
		}
	}
	return err
}

// queuesOf returns the catalogue's queues, and any others that have jobs.
func queuesOf(types []*jobs.Type, backlog []jobs.Backlog) map[string]Queue {
	queues := map[string]Queue{}
	for _, t := range types {
		queues[t.Queue] = Queue{}
	}
	for _, b := range backlog {
		q := queues[b.Queue]
		q.Ready, q.Delayed, q.Blocked = q.Ready+b.Ready, q.Delayed+b.Delayed, q.Blocked+b.Blocked
		q.Running, q.Dead, q.Cancelled = q.Running+b.Running, q.Dead+b.Dead, q.Cancelled+b.Cancelled
		q.Retrying, q.Due = q.Retrying+b.Retrying, q.Due+b.Due
		q.Oldest = max(q.Oldest, b.Oldest)
		q.OldestUnblocked = max(q.OldestUnblocked, b.OldestUnblocked)
		queues[b.Queue] = q
	}
	return queues
}

func (q *Queue) readRetrying(
	ctx context.Context, c *census.Census, store *parts.Store, now time.Time, limit int,
) error {
	db := store.Jobs
	if q.unblocked() == 0 {
		return nil
	}
	name := q.Queue // count may outlast this call
	rows := map[jobs.State]int{
		jobs.StateReady: q.unblocked() - q.Running, jobs.StateRunning: q.Running,
	}
	for _, state := range []jobs.State{jobs.StateReady, jobs.StateRunning} {
		count := func(ctx context.Context, limit int) (jobstore.Retrying, int, error) {
			scan := jobstore.Scan{Queue: name, State: jobstore.State(state), Limit: limit}
			n, err := db.CountRetrying(ctx, scan)
			return n, rows[state], err
		}
		var first []jobstore.Job
		subject := "retries among the " + string(state) + " jobs of queue " + q.Queue
		n, err := census.Count(ctx, c, subject, limit, count)
		if n.Jobs > 0 {
			first, err = db.List(ctx, jobstore.Page{After: n.First - 1, Limit: 1})
		}
		if err != nil {
			return err
		}
		q.Failing.Count += n.Jobs
		for _, j := range first {
			if age := max(0, now.Sub(j.CreatedAt)); j.Seq == n.First && age >= q.Failing.Oldest {
				t := operation.JobType(store, eventstore.TypeName(j.Type, j.Version))
				q.Failing.Oldest = age
				q.Failing.Error = scrub.Shown(j.Error, operation.ArgsOf(t), false)
			}
		}
		if state == jobs.StateReady {
			q.awaitingRetry = q.Failing
		}
	}
	return nil
}

func (q *Queue) readFailingHooks(ctx context.Context, store *parts.Store) error {
	db := store.Jobs
	if q.Cancelled == 0 {
		return nil
	}
	failing, err := jobrows.DeathsFailing(ctx, db.Editor(), q.Queue)
	if len(failing) > 0 {
		age := failing[0].Now.Sub(failing[0].AvailableAt)
		q.failingHooks = Rows{Count: len(failing), Oldest: age}
		q.failingHooks.Error = firstError(ctx, store,
			jobs.Filter{IDs: []outbox.ID{failing[0].ID}})
		q.Failing.Count += len(failing)
		q.Failing.Oldest = max(q.Failing.Oldest, age)
	}
	return err
}

// firstDeadError returns the error of a queue's first dead job. It finds that job with an index,
// because a list would scan the done jobs too.
func firstDeadError(ctx context.Context, store *parts.Store, queue string) string {
	f := operation.Selection{Queue: queue, State: jobs.StateDead}.Jobs()
	scan := jobstore.Scan{Queue: queue, State: jobstore.Dead, Limit: 1}
	if first, _ := store.Jobs.Editor().Expired(ctx, scan, false); len(first) > 0 {
		f.After, f.Queue, f.State = first[0].Seq-1, "", ""
	}
	return firstError(ctx, store, f)
}

// firstError returns the error of the first job that matches f, or "" if it cannot be read.
func firstError(ctx context.Context, store *parts.Store, f jobs.Filter) string {
	for j := range jobs.OperatorOf(store).List(ctx, f) {
		return scrub.Shown(j.Error, operation.ArgsOf(operation.JobType(store, j.Type)), false)
	}
	return ""
}

// longPostponed is how long a job may snooze or retry before that is reported. The alert
// OutboxPostponedJobs has the same threshold.
const longPostponed = time.Hour

func (q *Queue) readPostponed(ctx context.Context, db jobstore.DB) error {
	if q.Unfinished() == 0 {
		return nil
	}
	seq, age, err := db.Editor().Postponed(ctx, q.Queue)
	if handlertx.IsDenied(err) { // the role's grants are older than job_tracked
		return nil
	}
	q.Postponed = max(0, age)
	if age <= longPostponed {
		return err
	}
	found, err := db.List(ctx, jobstore.Page{After: seq - 1, Limit: 1})
	if len(found) > 0 && found[0].Seq == seq {
		q.postponedJob = found[0].ID
	}
	return err
}

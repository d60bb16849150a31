package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// A crash interrupts all the work of a process, and nothing records which of it was the cause. Work
// that was interrupted repeatedly is therefore only a suspect, and is described as one.

// maxSuspects is the number of suspects that are named for each consumer and queue.
const maxSuspects = 5

func (c *Consumer) readSuspects(ctx context.Context, store consumerstore.Store) error {
	f := inboxstore.Filter{
		Consumer: c.Name, State: inboxstore.StateWaiting, Error: inbox.ErrInterrupted.Error(),
	}
	r, err := store.ListDeadMessages(ctx,
		inboxstore.ListDeadMessagesParams{Filter: f, Limit: maxBlockers})
	for _, d := range r.Messages { // the filter also finds a handler's error that quotes the text
		if strings.HasPrefix(d.Error, f.Error) && len(c.suspects) < maxSuspects {
			c.suspects = append(c.suspects, d)
		}
	}
	return err
}

// crashProblems names the suspected messages. It does not advise parking them while a job is
// suspected too, because jobs also run beside a message that its consumer has isolated.
func (c Consumer) crashProblems(isJobSuspected bool) (all []Problem) {
	for _, d := range c.suspects {
		id := d.ID.String()
		selection := " --consumer " + c.Name + " " + id
		p := Problem{
			Kind: CrashingMessage, Error: messageError(&d), Command: "inbox retry-now" + selection,
			Reason: "message " + id + " may be crashing the process, and will be retried; if the " +
				"log confirms that, fix the handler, or let its key continue without it: " +
				"inbox park" + selection,
			Page: "event?id=" + id,
		}
		if isJobSuspected {
			p.Reason = "message " + id + " was interrupted by crashes, and will be retried; a " +
				"job may have caused them, so see to that job first"
		}
		all = append(all, p)
	}
	return all
}

// readSuspects finds the jobs that were interrupted twice in a row, those with most attempts first.
func (q *Queue) readSuspects(ctx context.Context, db jobstore.DB) error {
	if q.unblocked() == 0 {
		return nil
	}
	for _, state := range []jobs.State{jobs.StateRunning, jobs.StateReady} {
		found, err := db.Editor().Ranked(ctx, jobstore.Range{
			Queue: q.Queue, State: jobstore.State(state), Limit: 100,
			From: jobrows.Priority, To: jobrows.Priority,
		})
		if err != nil {
			return err
		}
		for _, r := range found {
			if r.Error == jobrows.CrashError && !r.Cancel && endedAttempts(r) > 1 {
				q.suspects = append(q.suspects, r)
			}
		}
	}
	slices.SortStableFunc(q.suspects,
		func(a, b *jobstore.Record) int { return endedAttempts(b) - endedAttempts(a) })
	return nil
}

// endedAttempts leaves out an attempt that still has its lease.
func endedAttempts(r *jobstore.Record) int {
	if r.State == jobstore.Running && r.AvailableAt.After(r.Now) {
		return r.Attempts - 1
	}
	return r.Attempts
}

func (q Queue) crashProblems() (all []Problem) {
	for _, r := range q.suspects[:min(maxSuspects, len(q.suspects))] {
		id := r.ID.String()
		all = append(all, Problem{
			Reason: fmt.Sprintf("job %s (%s) may be crashing the process: it has had %d attempts, "+
				"and the latest were interrupted; if the log confirms that, cancel it, and use "+
				"jobs replay after a fix", id, r.Type, endedAttempts(r)),
			Kind: CrashingJob, Error: r.Error, Command: "jobs cancel " + id,
			Page: "event?id=" + id, General: true,
		})
	}
	return all
}

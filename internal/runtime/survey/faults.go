package survey

import (
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// faultedJob is a job whose last attempt met a failure of the database server. Such an attempt is
// not counted, so the job is not among the retrying ones.
type faultedJob struct {
	id    outbox.ID
	error string
}

// lowestPriority is the stored priority of low jobs. Normal and high ones lie between it and that
// of the suspects of crashes.
const lowestPriority = jobrows.Priority + 3

// readFaultedJob examines only the first jobs of each priority, because a job is due again within
// seconds after such a failure.
func (q *Queue) readFaultedJob(ctx context.Context, store *parts.Store) error {
	editor := store.Jobs.Editor()
	if q.unblocked() == 0 {
		return nil
	}

	for _, state := range []jobs.State{jobs.StateRunning, jobs.StateReady} {
		for priority := jobrows.Priority + 1; priority <= lowestPriority; priority++ {
			found, err := editor.Ranked(ctx, jobstore.Range{
				Queue: q.Queue, State: jobstore.State(state), From: priority, To: priority,
				Limit: 20,
			})
			if err != nil {
				return err
			}
			for _, r := range found {
				if hasMetServerFault(r) {
					q.faulted.id = r.ID
					q.faulted.error = firstError(ctx, store,
						jobs.Filter{IDs: []outbox.ID{r.ID}})
					return nil
				}
			}
		}
	}
	return nil
}

func hasMetServerFault(r *jobstore.Record) bool {
	if r.ErrorClass == "" { // release 0.8 stored the class as a mark in the text
		return strings.Contains(r.Error, "the database server could not do the work")
	}
	return r.ErrorClass == jobstore.ErrorServer
}

func (j faultedJob) problem() Problem {
	return Problem{
		Kind: FaultedJob,
		Reason: "a job is being retried without using attempts; repair the database, or cancel " +
			"the job if it is the cause",
		Error: j.error, Command: "jobs show " + j.id.String(), Page: "event?id=" + j.id.String(),
	}
}

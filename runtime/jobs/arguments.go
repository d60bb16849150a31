package jobs

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A claim returns only small arguments, so that it ends in time whatever the queue holds. An
// attempt loads larger arguments itself, while the keeper renews its lease.

// loadArguments fetches the arguments that the job's claim has left out. If they do not arrive, it
// gives the job back without using an attempt, and reports false.
func (a *Attempt) loadArguments() bool {
	if a.job.Omitted == 0 {
		return true
	}
	found, err := a.k.r.arguments.Load(a.ctx, map[outbox.ID]int{a.job.ID: a.job.Omitted})
	a.k.r.logError(a.ctx, err)

	if payload, exists := found[a.job.ID]; exists {
		a.job.Payload, a.job.Omitted = payload, 0
		a.findUniqueValue()
		return true
	}
	if context.Cause(a.ctx) == ErrCancelled { // the job ends without its arguments
		return true
	}
	a.releaseUnstarted()
	return false
}

// releaseUnstarted makes the job ready again, as it was before its claim.
func (a *Attempt) releaseUnstarted() {
	if a.finished.Swap(true) {
		return
	}
	defer a.cancel(nil)

	v := a.readyVerdict(outcomeReleased, min(time.Second, a.k.r.config.PollInterval), "")
	v.move.Priority = 0 // a suspect stays one
	a.k.queueVerdict(a, v)
	waits.Signal(a.k.wake)
}

// findUniqueValue sets the value of a job that is unique while unfinished. Early releases did not
// store the value in the headers. They had no scope either, so the arguments determine it.
func (a *Attempt) findUniqueValue() {
	if a.route.Type.Unique != whileUnfinished {
		return
	}
	a.value = a.headers.Unique
	if a.value != (outbox.ID{}) || a.job.Omitted > 0 {
		return
	}
	if args, err := a.route.Type.Decode(a.job.Payload); err == nil {
		a.value = uniqueValue(args.OutboxJob(), time.Time{})
	}
}

// readArguments is the statement of the runner's loader.
func (r *Runner) readArguments(ctx context.Context, ids []outbox.ID) (map[outbox.ID][]byte, error) {
	payloads := map[outbox.ID][]byte{}
	err := r.call(ctx, func(limited context.Context) error {
		// Other calls outlast their context briefly, but a cancelled attempt must end at once.
		limited, cancel := context.WithCancel(limited)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()

		found, err := r.db.Get(limited, ids, true)
		for _, j := range found {
			payloads[j.ID] = j.Payload
		}
		return err
	})
	return payloads, err
}

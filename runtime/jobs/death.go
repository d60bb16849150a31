package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Death tells a death handler why its job died.
type Death struct {
	Outcome Outcome
	// Cause is the job's last error, or ErrCancelled. When a death handler is retried, the last
	// error keeps only its text and whether it matches outbox.ErrPermanent.
	Cause error
}

// Outcome is what is known about the work of a dead job.
type Outcome string

const (
	// Unknown means that the work may have been done: some attempt timed out, was interrupted, or
	// failed with an error that is not permanent. A later refusal does not change that, because
	// the other system may be refusing only the repetition.
	Unknown Outcome = "unknown"
	// Refused means that the handler returned outbox.Permanent, and that any earlier attempts
	// ended with Snooze.
	Refused Outcome = "refused"
	// NotStarted means that the job was cancelled before any runner claimed it.
	NotStarted Outcome = "not_started"
)

func cancelledDeath(j jobstore.Ref) Death {
	if j.Fence == 0 { // every claim sets a fence
		return Death{NotStarted, ErrCancelled}
	}
	return Death{Unknown, ErrCancelled}
}

// death describes the death that m stores, given the handler's error.
func (a *Attempt) death(m jobstore.Move, cause error) Death {
	text := errors.New(scrub.Unmarked(m.Error))
	if _, dying := a.dying(); dying || cause == nil || a.exhausted() {
		return Death{Unknown, text}
	}
	// Every attempt but a snooze leaves an error, which not even a replay clears.
	first := a.job.Attempts == 1 && a.job.Error == ""
	if first && errors.Is(cause, outbox.ErrPermanent) && !a.inDoubt(cause) {
		return Death{Refused, cause}
	}
	return Death{Unknown, cause}
}

// inDoubt reports whether the attempt may have done its work, even if err is permanent or a snooze.
// A handler that has called Complete has finished the work outside the database.
func (a *Attempt) inDoubt(err error) bool {
	var network interface{ Timeout() bool }
	return a.timedOut() || a.txEnded.Load() || a.unstored.Load() != nil ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.As(err, &network) && network.Timeout()
}

// firstError returns text if the job has no error yet. It lets an attempt that is not counted leave
// a trace without hiding an earlier failure.
func (a *Attempt) firstError(text string) string {
	if a.job.Error != "" {
		return ""
	}
	return text
}

// recordDeath stores the death before any hook runs, so that a crash in a hook neither repeats the
// handler nor changes the outcome. It also gives c the cursor of the last checkpoint, and the
// stored death if the hook is being retried.
func (a *Attempt) recordDeath(
	ctx context.Context, s jobstore.Statements, text string, c *hookCall,
) error {
	r, err := recordOf(s.Editor().Hold(ctx, a.job.Seq, true))
	if r == nil || r.Fence != a.job.Fence || r.State != jobstore.Running {
		return cmp.Or(err, ErrLeaseLost)
	}
	if r.meta.Withdrawn {
		return errWithdrawn
	}
	found, err := s.Get(ctx, []outbox.ID{a.job.ID}, false)
	if len(found) == 0 {
		return cmp.Or(err, ErrLeaseLost)
	}
	c.job.Cursor = found[0].Cursor
	if _, dying := a.dying(); dying {
		err = c.death.restore(ctx, s.Editor(), r.Seq)
	} else {
		r.Error = dyingText + text
		permanent := errors.Is(c.death.Cause, outbox.ErrPermanent)
		note := jobstore.Note{Death: string(c.death.Outcome), Permanent: permanent}
		err = a.saveNote(ctx, s, note)
	}
	if err != nil {
		return err
	}
	r.AvailableAt = r.Now.Add(a.k.r.config.Lease) // renewals stop at the job's timeout
	return r.save(ctx, s.Editor())
}

// restore completes a death for a retried hook, from the note that recordDeath has stored.
func (d *Death) restore(ctx context.Context, e jobstore.Editor, seq int64) error {
	n, err := readNote(ctx, e, seq)
	d.Outcome = cmp.Or(Outcome(n.Death), Unknown)
	if n.Permanent {
		d.Cause = outbox.Permanent(d.Cause)
	}
	return err
}

// declaredAnswer returns the JSON of a hook's error if an endpoint that the job finishes declares
// the error, and otherwise "".
func declaredAnswer(t *Type, err error, job Info) string {
	var declared interface {
		Failure
		EndpointCode() string
	}
	if !errors.As(err, &declared) {
		return ""
	}
	unlisted := len(t.Answers) == 0 && decodeHeaders(job.headers).Request
	if !unlisted && !slices.Contains(t.Answers, declared.EndpointCode()) {
		return ""
	}
	return eventstore.Text(string(declared.JobFailure()))
}

// mayHaveRequest reports whether a request may be waiting for the job. Release 0.2 does not
// mark a request's job, but retains it.
func (h headers) mayHaveRequest(retained bool) bool { return h.Request || !h.Direct && retained }

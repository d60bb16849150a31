package jobs

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/backoff"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// verdict is how an attempt ended, and the change that records it.
type verdict struct {
	outcome outcome
	move    jobstore.Move
}

// judge decides the outcome of an attempt that has not completed its job in a transaction.
func (a *Attempt) judge(err error) verdict {
	if a.txEnded.Load() { // a retry could repeat writes that the handler committed
		return a.dead(outcomeDead, errTxEnded.Error())
	}
	m, err := a.completion(nil, err)
	if err == nil {
		return verdict{outcomeDone, m}
	}
	var delay snooze
	text, c, retry := storage.ErrorText(err), a.k.r.config, a.route.Type.Retry
	switch cause := context.Cause(a.ctx); {
	case cause == ErrCancelled:
		return a.dead(outcomeCancelled, cause.Error())
	case a.exhausted():
		return a.dead(outcomeDead, expiredText)
	case cause != nil && !a.timedOut():
		return a.again(outcomeReleased, 0, "")
	case errors.As(err, &delay):
		return a.again(outcomeSnoozed, time.Duration(delay), "")
	case errors.Is(err, outbox.ErrPermanent):
		return a.dead(outcomeDead, text)
	case a.blameless(err):
		return a.again(outcomeReleased, min(time.Second, c.PollInterval), text)
	case a.Info.MaxAttempts > 0 && a.job.Attempts >= a.Info.MaxAttempts:
		return a.dead(outcomeDead, text)
	}
	return a.again(outcomeRetried, backoff.Delay(a.job.Attempts,
		cmp.Or(retry.MinDelay, c.MinRetryDelay), cmp.Or(retry.MaxDelay, c.MaxRetryDelay)), text)
}

// blameless reports whether the database, rather than the job, caused err. A job that loses its
// connection twice in a row is probably the cause.
func (a *Attempt) blameless(err error) bool {
	if a.timedOut() {
		return a.route.Run != nil && time.Duration(a.waited.Load()) > a.timeout()/2
	}
	return errors.Is(err, errNoTransaction) || errors.Is(err, inbox.ErrConnectionLost) &&
		!strings.Contains(a.job.Error, inbox.ErrConnectionLost.Error())
}

func (a *Attempt) dead(o outcome, text string) verdict {
	m := ending(a.job.Ref, StateRunning, StateDead)
	m.Error, m.Priority, m.Refund = text, a.route.Type.priority(), a.job.Cancel || a.exhausted()
	return verdict{o, m}
}

func (a *Attempt) again(o outcome, delay time.Duration, text string) verdict {
	return verdict{o, jobstore.Move{
		From: StateRunning, To: StateReady, Delay: delay, Refund: o != outcomeRetried,
		Priority: a.route.Type.priority(), Error: text,
	}}
}

// completion returns the move that stores a handler's result or Failure, or else an error.
func (a *Attempt) completion(result any, err error) (jobstore.Move, error) {
	m := ending(a.job.Ref, StateRunning, StateDone)
	m.Retained = a.job.Retained
	if err != nil {
		var failure Failure
		if !errors.As(err, &failure) {
			return m, err
		}
		m.Failure = cmp.Or(storage.Text(string(failure.JobFailure())), "null")
	} else if result != nil {
		data, err := marshal(result)
		if err != nil {
			return m, errors.New("jobs: invalid result: " + err.Error())
		}
		m.Result = string(data)
	}
	return m, nil
}

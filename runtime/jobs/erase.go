package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Erase is for package erase, which applications call instead. It removes the data of the job with
// a seq, and reports whether it has. tx is nil unless the database has a single writer.
//
// The job's row stays for its retention, so its id, its unique window and a request's key still
// prevent duplicates. A job that is not done becomes done with a Failure, without running or
// calling its OnDead hook. A running job is only cancelled.
func (o Operator) Erase(ctx context.Context, tx any, seq int64) (erased bool, err error) {
	erased, mayHaveHold, err := eraseJob(ctx, o.store, tx, seq)
	if err != nil || !mayHaveHold {
		return erased, err
	}

	// A hold has a copy of the key, and the key's later jobs wait for it.
	if tx == nil {
		defer wakeRunners(ctx, o.store)
		_, err = releaseKeys(ctx, o.store.Jobs, operatorIdle)
		return erased, err
	}
	c, err := callerOf(ctx, o.store, tx)
	if err != nil {
		return erased, err
	}
	defer o.store.Doorbell.RingAll()
	return erased, releaseKeysAsOnlyWriter(ctx, c.Statements)
}

// eraseJob is Erase for the job's own row.
func eraseJob(
	ctx context.Context, store *parts.Store, tx any, seq int64,
) (erased, mayHaveHold bool, err error) {
	var ended outbox.ID
	var queue string
	apply := func(s jobstore.Statements) error {
		r, err := recordOf(s.Editor().Hold(ctx, seq, true))
		if erased = r != nil && r.State != jobstore.Running; r == nil {
			return err
		}
		if _, err := guardValue(ctx, s.Editor(), r.Unique); err != nil {
			return err
		}
		if !erased {
			return r.cancel(ctx, s.Editor(), true)
		}
		mayHaveHold = mayHaveHold || r.Key != "" && r.Error != ""
		err = r.erase(ctx, s)
		if r.State == jobstore.Ended {
			ended, queue = r.ID, r.Queue
		}
		return err
	}
	if tx != nil {
		c, err := callerOf(ctx, store, tx)
		if err == nil {
			err = apply(c.Statements)
		}
		if err != nil || ended == uuid.Nil {
			return erased, mayHaveHold, err
		}
		defer c.wrote(queue)
		for n := 1; n > 0 && err == nil; { // tx is the only writer, so it needs no queue lock
			n, err = finishEnded(ctx, c.Statements, endedIn(queue))
		}
		if err != nil {
			return true, mayHaveHold, err
		}
		return true, mayHaveHold, apply(c.Statements)
	}
	db := store.Jobs
	if err := db.Transact(ctx, operatorIdle, apply); err != nil || ended == uuid.Nil {
		return erased, mayHaveHold, err
	}
	// The key can be removed once its next job has been released.
	defer wakeRunners(ctx, store)
	if _, err := finalised(ctx, db, []outbox.ID{ended}); err != nil {
		return true, mayHaveHold, err
	}
	return true, mayHaveHold, db.Transact(ctx, operatorIdle, apply)
}

// erase clears a locked job that is not running.
func (r *record) erase(ctx context.Context, s jobstore.Statements) error {
	found, err := s.Get(ctx, []outbox.ID{r.ID}, true)
	if len(found) == 0 || found[0].State != r.State {
		return cmp.Or(err, errNewerJob)
	}
	failure := r.erasedAnswer(found[0])
	if !r.done() {
		failure = r.discard()
	}
	r.Error, r.meta.Values, r.meta.Tracestate = "", nil, ""
	if err := r.save(ctx, s.Editor()); err != nil {
		return err
	}
	return s.Clear(ctx, r.Seq, failure)
}

// answer is a stored Failure, in the form that package idempotency reads.
type answer struct {
	Code   string `json:"code"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"`
}

func (a answer) String() string {
	text, _ := json.Marshal(a) // cannot fail on these types
	return string(text)
}

var (
	answerErased = answer{"result_erased", http.StatusGone,
		"the work has been done, and its result has been erased"}
	answerDiscarded = answer{"job_discarded", http.StatusGone,
		"the work was discarded when its data was erased"}
	answerFailed = answer{"failure_erased", http.StatusGone,
		"the work has failed, and the cause has been erased"}
)

// erasedAnswer returns the failure that a done job keeps. A failure stays one, and a request's
// retry must not get an empty result.
func (r *record) erasedAnswer(j jobstore.Job) string {
	var stored answer
	_ = json.Unmarshal(j.Failure, &stored) // a job's own failure can have any form
	switch {
	case stored == answerErased, stored == answerDiscarded:
		return stored.String()
	case len(j.Failure) > 0 && r.meta.Request && stored.Status >= http.StatusBadRequest:
		return answer{Code: stored.Code, Status: stored.Status}.String() // a declared error
	case len(j.Failure) > 0:
		return answerFailed.String()
	case len(j.Result) > 0 && r.meta.Request:
		return answerErased.String()
	}
	return ""
}

// discard makes a waiting or dead job done, and returns its failure. Like a cancelled job, it
// releases its unique value, so that it does not stand in for another person's job.
func (r *record) discard() string {
	if r.standby() {
		r.promote()
	}
	if r.State == jobstore.Dead {
		r.State = jobstore.Done
	} else {
		m := ending(r.Ref, r.State, jobstore.Done)
		r.State, r.Outcome = m.To, m.Outcome
	}
	if r.AvailableAt = r.Now; r.State == jobstore.Done {
		r.AvailableAt = r.Now.Add(r.Retention)
	}
	r.Unique, r.Priority, r.meta.Into = uuid.Nil, priorityNormal, uuid.Nil
	return answerDiscarded.String()
}

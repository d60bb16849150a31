//go:build servers

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestHeaders(t *testing.T) {
	runTable(t, []row{
		{"OneRuleAppliesToEventsAndJobs", oneRuleForHeaders, "job", "sqlite"},
		{"JobWithAnInvalidStoredHeaderStillRuns", invalidStoredHeader, "job", ""},
	})
}

func oneRuleForHeaders(w *world) {
	r := newReminder(outbox.Scope{})
	wantRefusals := func(header string, errs ...error) {
		for n, err := range errs {
			w.want(fmt.Sprintf("call %d refuses %q", n, header),
				errors.As(err, new(*outbox.EventError)), true)
		}
	}
	enqueueJobs := func(t tx, options ...jobs.Option) []error {
		_, one := jobs.Enqueue(t, w.jobs, t.raw, r, options...)
		_, many := jobs.EnqueueMany(t, w.jobs, t.raw, []reminder{r}, options...)
		_, replacement := jobs.ReplaceTx(t, w.jobs, t.raw, jobs.ByUnique(r), r, options...)
		return []error{one, many, replacement}
	}

	for _, value := range []string{"acme ", "\tacme", "ac\r\nme", "\xff", "a\x00"} {
		w.as("", func(t tx) error {
			wantRefusals(value, enqueueJobs(t, jobs.WithHeader("tenant", value))...)
			wantRefusals(value, enqueueJobs(t, jobs.WithHeader("plan", value))...)
			return nil
		})
		w.as(value, func(t tx) error {
			_, event := w.issue(t, invoice{})
			wantRefusals(value, append(enqueueJobs(t), event)...)
			return nil
		})
	}
	w.as("", func(t tx) error {
		for _, name := range []string{"", "the plan", "plan:", "CE-id"} {
			wantRefusals(name, enqueueJobs(t, jobs.WithHeader(name, "gold"))...)
		}
		return nil
	})
	w.want("runs", w.runReminders(r, "tenant"), "")
}

// invalidStoredHeader has jobs as release 0.9 could store them. One is replaced, and then each
// enqueues an event and another job.
func invalidStoredHeader(w *world) {
	first, next := newReminder(outbox.Scope{}), newReminder(outbox.Scope{})
	first.kind.Unique, next.kind.Unique = "", ""
	w.remind("north", first)
	replaced := w.remind("south", first, jobs.WithHeader("plan", "gold"))
	w.exec(`UPDATE job SET headers = REPLACE(REPLACE(REPLACE(headers,
		'north', 'north '), 'south', ' south'), 'plan', 'the plan')`)
	w.as("", func(t tx) error {
		_, err := jobs.ReplaceTx(t, w.jobs, t.raw, jobs.ByID(replaced.ID), first)
		return err
	})

	run := func(ctx context.Context, job *jobs.Attempt, _ jobs.Args) error {
		return job.Complete(ctx, func(raw any) (any, error) {
			_, event := w.issue(tx{ctx, raw}, invoice{byTenant})
			_, err := jobs.Enqueue(ctx, w.jobs, raw, next)
			return nil, errors.Join(event, err)
		})
	}
	q := jobs.Queue{Name: first.kind.Queue, Routes: []jobs.Route{{Type: first.kind, Run: run}}}
	w.want("outcomes", jobstest.Drain(w.T, w.jobs, q), jobs.Stats{Done: 2})
	w.want("the jobs' tenants", w.runReminders(next, "tenant"), " south north ")
	w.want("the events' tenants", fmt.Sprint(w.handleIssued()), "[north south]")
}

//go:build servers

package erasure_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/erase"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// runJobsToDeath runs the jobs that are due under the default policy, and returns how many died.
func (w *world) runJobsToDeath() int {
	holding := *w.JobTypes()[0]
	holding.Parks = false
	refuse := func(context.Context, *jobs.Attempt, jobs.Args) error {
		return outbox.Permanent(errors.New("refused"))
	}

	runner, err := jobs.NewRunner(w.store, jobs.Config{Logger: w.log},
		jobs.Queue{Name: "default", Routes: []jobs.Route{{Type: &holding, Run: refuse}}})
	w.must(err)
	stats, err := runner.RunOnce(w.Context())
	w.must(err)
	return stats.Dead
}

func TestErasedJobHoldsNothing(t *testing.T) {
	t.Parallel()
	o := erase.Options{Subject: ann.id.String(), Discard: true}
	for name, eraseAnn := range map[string]func(*world){
		"Run": func(w *world) { w.erase(o) },
		"InTx": func(w *world) {
			w.must(w.transact(w.Context(), func(tx any) error {
				_, err := erase.InTx(w.Context(), w.store, tx, o)
				return err
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachEngine(t, func(w *world) {
				w.enqueue("ReceiptSendV1", ann.json("shop"))
				w.enqueue("ReceiptSendV1", bob.json("shop"))
				w.equal("jobs that ran before the erasure", w.runJobsToDeath(), 1)
				w.equal("holds", w.count("job_hold"), 1)

				eraseAnn(w)
				w.equal("holds, which have a copy of the key", w.count("job_hold"), 0)
				w.equal("jobs that ran after the erasure", w.runJobsToDeath(), 1)
			})
		})
	}
}

//go:build servers

package handlers_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// TestSweepOfCommits ends the context of a handler that has succeeded, at each moment of each
// request that follows it. Those requests include the COMMIT, however a driver sends it. An
// operator then replays whatever was parked or dead, and the work must have one effect.
func TestSweepOfCommits(t *testing.T) {
	runTable(t, []row{{"", sweepCommit, everyKind, ""}})
}

func sweepCommit(w *world) {
	w.wire = new(wire)
	w.connect(8)
	for _, reason := range []error{context.DeadlineExceeded, context.Canceled} {
		for _, at := range []moment{unsent, unanswered, answered} {
			request := 1
			for w.endsContext(reason, request, at) {
				request++
			}
			w.want(fmt.Sprint("some request was ", at), request > 1, true)
		}
	}
}

// endsContext runs one case of the sweep. It reports false if the work has too few requests.
func (w *world) endsContext(reason error, request int, at moment) (hasEnded bool) {
	name := fmt.Sprintf("%v while request %d is %s: ", reason, request, at)
	ctx := &endable{Context: context.Background(), reason: reason, done: make(chan struct{})}
	arm := sync.OnceFunc(func() { w.wire.arm(request, at, ctx.end) })
	h := func(t tx) error {
		defer arm()
		return t.write()
	}

	try := w.task()
	w.ending = ctx
	try(h)
	w.ending, hasEnded = nil, w.wire.disarm()

	w.want(name+"the handler is said to have ended its transaction",
		w.count("inbox_dead WHERE last_error LIKE '%handler committed%'")+
			w.count("job WHERE last_error LIKE '%handler ended%'"), 0)
	eventually.Equal(w, name+"a later try", func() outcome {
		w.replayAll()
		return try(h)
	}, done)
	w.replayAll()

	w.want(name+"effects", w.count("effect"), 1)
	w.exec("DELETE FROM effect", "DELETE FROM inbox_dead")
	return hasEnded
}

// replayAll replays the parked messages and the dead jobs, ends the leases of running jobs,
// and makes the retries due.
func (w *world) replayAll() {
	ctx := w.Context()
	parked, err := w.dead.ListDeadMessages(ctx, inboxstore.ListDeadMessagesParams{Limit: 9})
	must(w.T, err)
	for _, m := range parked.Messages {
		_, err := w.dead.ReplayDeadMessages(ctx,
			inboxstore.ReplayDeadMessagesParams{Consumer: "books", Numbers: []int64{m.Number}})
		must(w.T, err)
		must(w.T, w.upkeep(ctx))
	}

	w.exec("UPDATE job SET available_at = created_at WHERE state IN ('running', 'ready')")
	dead, err := parts.Of(w.jobs).Jobs.List(ctx, jobstore.Page{State: jobstore.Dead, Limit: 9})
	must(w.T, err)
	for _, job := range dead {
		_, err := jobs.OperatorOf(w.jobs).Replay(ctx, job.ID)
		must(w.T, err)
	}
}

// endable is a context that ends on request, for any reason.
type endable struct {
	context.Context
	reason error
	done   chan struct{}
}

func (c *endable) end()                  { close(c.done) }
func (c *endable) Done() <-chan struct{} { return c.done }

func (c *endable) Err() error {
	select {
	case <-c.done:
		return c.reason
	default:
		return nil
	}
}

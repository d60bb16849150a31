//go:build servers

package handlers_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestOutageIsToldFromOneBrokenConnection(t *testing.T) {
	runTable(t, []row{
		{"RepeatedCutsAreFree", repeatedCuts, "consumer set endpoint", servers},
		{"RepeatedlyEndedSessionIsCharged", endsItsSession, everyKind, servers},
		{"OutageThatHasEndedExcusesANetworkError", endedOutage, "job", servers},
		{"FailureOfTheStoreExcusesANetworkError", besideAnOutage, "consumer job endpoint", servers},
		{"AtomicallyMayLoseAFewConnections", lossInAtomically, "job", servers},
		{"SeparateTransactionMayLoseItsConnection", lossInSeparately, "consumer", servers},
	})
}

// onWire gives the store connections that the case can cut, for the length of f.
func (w *world) onWire(f func()) {
	w.wire = new(wire)
	w.connect(8)
	f()
	w.wire = nil
	w.connect(8)
}

// repeatedCuts cuts every connection of the process in each of many attempts. New connections work
// at once, so only one that was open before can show the outage.
func repeatedCuts(w *world) {
	w.onWire(func() {
		try, cuts := w.task(), 0
		var got outcome
		eventually.True(w, "the end of the retries", func() bool {
			got = try(func(t tx) error {
				if cuts < 10 {
					cuts++
					w.wire.cut()
				}
				return t.write()
			})
			return got != retried
		})
		w.want("outcome", got, done)
	})
	w.effects(1)
}

func endsItsSession(w *world) {
	kill := sends(w.either("SELECT pg_terminate_backend(pg_backend_pid())", "KILL CONNECTION_ID()"))
	try := w.task()
	w.want("first try", try(kill), retried)
	eventually.Equal(w, "outcome", func() outcome { return try(kill) }, failed)
}

// runWithoutTx runs a job with transaction: false and one attempt until it has ended. It returns
// the job's outcome, and the number of its runs.
func (w *world) runWithoutTx(run func(ctx context.Context, n int64) error) (outcome, int64) {
	kind, id := w.newJob()
	var runs atomic.Int64
	route := jobs.Route{Type: kind}
	route.Run = func(ctx context.Context, _ *jobs.Attempt, _ jobs.Args) error {
		return run(ctx, runs.Add(1))
	}
	config := jobs.Config{Logger: quiet, PollInterval: time.Second / 4}
	runner, err := jobs.NewRunner(w.jobs, config,
		jobs.Queue{Name: kind.Queue, Routes: []jobs.Route{route}})
	must(w.T, err)
	defer servicetest.Go(w, runner.Run)()

	ended := " AND queue = '" + kind.Queue + "'"
	eventually.Equal(w, "ended runs of "+id.String(),
		func() int { return w.count("job WHERE state IN ('done', 'dead')" + ended) }, 1)
	if w.count("job WHERE state = 'dead'"+ended) > 0 {
		return failed, runs.Load()
	}
	return done, runs.Load()
}

// endedOutage returns the errors with which drivers report a lost server to a statement on the
// pool. They say nothing about the database, and the outage is over when the handler returns.
func endedOutage(w *world) {
	for _, err := range []error{io.ErrUnexpectedEOF, &net.OpError{Err: errors.New("refused")}} {
		w.onWire(func() {
			got, _ := w.runWithoutTx(func(_ context.Context, n int64) error {
				if n > 1 {
					return nil
				}
				w.wire.cut()
				return err
			})
			w.want("after an outage", got, done)
		})

		got, runs := w.runWithoutTx(func(context.Context, int64) error { return err })
		w.want("without an outage", got, failed)
		w.want("runs", runs, int64(1))
	}
}

// besideAnOutage has a handler whose transaction survives, while another of the store's connections
// is lost. Its error does not say which system has failed.
func besideAnOutage(w *world) {
	w.recovers(func(tx) error {
		parts.Of(w.jobs).Judge.NoteFailure(fault.Connection)
		return io.ErrUnexpectedEOF
	})
}

// losesConnection is a handler whose connection breaks while it waits for an answer.
func (w *world) losesConnection(t tx) error {
	w.wire.cutNextRequest("'fatal'")
	return t.exec("SELECT 'fatal'")
}

func lossInAtomically(w *world) {
	w.onWire(func() {
		got, runs := w.runWithoutTx(func(ctx context.Context, _ int64) error {
			return w.helpers.atomically(ctx, w.losesConnection)
		})
		w.want("outcome", got, failed)
		w.want("runs", runs, int64(4))
	})
}

func lossInSeparately(w *world) {
	w.onWire(func() {
		h := func(t tx) error { return w.separately(t, w.losesConnection) }
		w.want("outcome", w.task()(h), retried)
	})
}

package handlers_test

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/internal/eventually"
)

// deafStatement runs a statement that would take an hour, without the handler's context.
func deafStatement(w *world) {
	want := map[bool]outcome{false: failed, true: retried}[w.kind == "endpoint"]
	var got outcome
	var started atomic.Bool
	// A handler that is slow to start on a busy machine is not blamed for its timeout.
	for w.timeout = 300 * time.Millisecond; w.timeout < 20*time.Second; w.timeout *= 2 {
		w.lease = 10 * w.timeout // a job keeps its transaction until its lease ends
		try, result := w.task(), make(chan outcome)
		go func() {
			result <- try(func(t tx) error {
				t.Context = context.WithoutCancel(t.Context)
				if err := cmp.Or(t.write(), t.exec(lockFirst)); err != nil {
					return err
				}
				started.Store(true)
				return t.exec(w.either("SELECT pg_sleep(3600)", "SELECT SLEEP(3600)"))
			})
		}()
		got = eventually.Receive(w, "the outcome", result)
		// The server has ended the transaction, and so released its lock.
		w.exec(lockFirst)
		if w.Failed() || started.Load() && (got == want || w.kind == "set") { // a set is split
			break
		}
	}
	w.want("started", started.Load(), true)
	w.want("outcome", got == want || w.kind == "set" && got == retried, true)
	w.effects(0)
	w.lease = 0

}

// deafStatementAsRole is deafStatement on a pool whose role may not end the sessions of its user.
func deafStatementAsRole(w *world) {
	if !w.pooler { // which refuses the parameter
		w.exec("GRANT ALL ON ALL TABLES IN SCHEMA public TO pg_monitor",
			"GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO pg_monitor")
		w.url += "&role=pg_monitor"
		w.connect(8)
	}
	deafStatement(w)
}

// blockedCallback leaves a call of pgx waiting in the handler's own code, on a pool's only
// connection. To the store, this is like a handler that has been abandoned.
func blockedCallback(w *world) {
	if w.driver != "" {
		return
	}
	w.connect(2)
	blocked := make(chan struct{})
	var copies sync.WaitGroup
	defer copies.Wait()
	defer close(blocked)
	for range 2 {
		try, result := w.task(), make(chan outcome)
		go func() {
			result <- try(func(t tx) error {
				entered := make(chan struct{})
				source := pgx.CopyFromFunc(func() ([]any, error) {
					close(entered)
					<-blocked
					return nil, errRefused
				})
				copies.Go(func() {
					_, _ = t.raw.(pgx.Tx).CopyFrom(context.WithoutCancel(t),
						pgx.Identifier{"effect"}, []string{"n"}, source)
				})
				<-entered
				return nil
			})
		}()
		w.want("done", eventually.Receive(w, "the outcome", result) == done, false)
	}
	success(w)
}

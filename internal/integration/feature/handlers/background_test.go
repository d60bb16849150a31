//go:build servers

package handlers_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestBackgroundWork(t *testing.T) {
	runTable(t, []row{
		{"CommitsOnlyAfterItsHandlerHas", commitsOnlyAfterItsHandler, "", ""},
		{"NeverCommitsWhileItsHandlerRollsBack", racesTheRollback, "", ""},
		{"CommitsOnceForEachMessageOfABatch", commitsAfterItsBatch, "consumer", ""},
	})
}

// lateWrites returns each way for a goroutine to write one event or job in its own transaction,
// with the context of its handler.
func (w *world) lateWrites() map[string]func(context.Context) error {
	inOwnTransaction := func(h handler) func(context.Context) error {
		return func(late context.Context) error {
			return w.transact(w.Context(), func(own tx) error { return h(tx{late, own.raw}) })
		}
	}
	ways := map[string]func(context.Context) error{
		"Transact": func(late context.Context) error { return w.transact(late, w.emit) },
		"an event": inOwnTransaction(w.emit),
		"a job": inOwnTransaction(func(t tx) error {
			kind := &jobs.Type{Name: "chore.skip", Version: 1, Queue: "unused", Args: chore{}}
			_, err := jobs.Enqueue(t, w.jobs, t.raw, chore{kind})
			return err
		}),
	}
	if store, isPgx := w.jobs.(*postgres.Store); isPgx {
		ways["a batch"] = inOwnTransaction(func(t tx) error {
			batch, e := new(pgx.Batch), postgres.ChargeCreatedV1{ChargeID: uuid.New()}
			_, err := store.QueueChargeCreatedV1(t, batch, e)
			return errors.Join(err, t.raw.(pgx.Tx).SendBatch(w.Context(), batch).Close())
		})
	}
	return ways
}

// wantLateWrites checks the number of rows that lateWrites have committed, and deletes them.
func (w *world) wantLateWrites(name string, want int) {
	w.Helper()
	w.want(name, w.count("outbox")+w.count("job WHERE queue = 'unused'"), want)
	w.exec("DELETE FROM outbox", "DELETE FROM job WHERE queue = 'unused'")
}

func commitsOnlyAfterItsHandler(w *world) {
	var late tx
	detach := func(t tx) error {
		late = tx{context.WithoutCancel(t), t.raw}
		return nil
	}
	for _, h := range []handler{detach, w.joining(detach)} {
		w.want("outcome", w.task()(h), done)
		for name, write := range w.lateWrites() {
			w.want(name+" after the commit", write(late), nil)
			w.wantLateWrites(name+" after the commit", 1)
		}

		w.want("outcome", w.task()(failing(h)), failed)
		for name, write := range w.lateWrites() {
			w.want(name+" after the rollback is refused", write(late) != nil, true)
			w.wantLateWrites(name+" after the rollback", 0)
		}
		w.want("the handler's own transaction is refused", w.emit(late) != nil, true)

		withHandlersContext := func(own tx) error { return w.emit(tx{late, own.raw}) }
		w.want("a separate transaction", w.separately(late, w.emit), nil)
		w.want("with the handler's context", w.separately(late, withHandlersContext), nil)
		w.wantLateWrites("separate transactions", 2)
	}
}

// racesTheRollback has goroutines that keep trying from before the handler returns until after its
// transaction has ended.
func racesTheRollback(w *world) {
	var background sync.WaitGroup
	hasEnded, end := context.WithCancel(w.Context())
	w.want("outcome", w.task()(failing(func(t tx) error {
		late := context.WithoutCancel(t)
		background.Go(func() {
			for isLast := false; !isLast; {
				isLast = hasEnded.Err() != nil
				w.want("a transaction is refused", w.transact(late, w.record) != nil, true)
			}
		})
		return nil
	})), failed)

	end()
	background.Wait()
	w.recorded(0)
}

// commitsAfterItsBatch has a handler that fails once, which rolls back the others of its batch.
func commitsAfterItsBatch(w *world) {
	const messages = 6
	earlier := w.count("inbox")
	var mu sync.Mutex
	var contexts []context.Context
	consumer := w.batching(func(t tx) error {
		mu.Lock()
		defer mu.Unlock()
		contexts = append(contexts, context.WithoutCancel(t))
		if len(contexts) == messages {
			return errRefused
		}
		return nil
	})

	var all sync.WaitGroup
	for range messages {
		all.Go(func() {
			m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
			_, _ = consumer.Handle(w.Context(), m) // the failed message may be left for a retry
		})
	}
	all.Wait()

	for _, late := range contexts {
		_ = w.transact(late, w.record)
	}
	w.recorded(w.count("inbox") - earlier)
}

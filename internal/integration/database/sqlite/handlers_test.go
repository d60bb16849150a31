package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// handler makes a consumer of a function.
type handler func(ctx context.Context, tx events.WitnessTx) error

func (h handler) HandleThingHappenedV1(
	ctx context.Context, tx events.WitnessTx, _ events.ThingHappenedV1,
) error {
	return h(ctx, tx)
}

// message returns an event as a broker delivers it.
func (w *world) message() *outbox.Message {
	w.Helper()
	w.enqueue(thing("key", 1))
	recording := &outboxtest.RecordingPublisher{}
	relay := w.run(w.store, recording, quick())
	m := w.published(recording, 1)[0]
	relay.stop()
	return &m
}

// TestAHandlerBesideItsTransaction holds that a handler may read by its pool, and is told what is
// wrong when it writes by it, since it would wait for itself.
func TestAHandlerBesideItsTransaction(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		m := w.message()
		w.exec(`CREATE TABLE effect (n INTEGER)`)
		hasty := w.again(strings.Replace(settings, "10000", "1", 1))
		statement := `INSERT INTO effect VALUES (1)`
		witness := events.NewWitness(hasty.store,
			handler(func(ctx context.Context, tx events.WitnessTx) error {
				if _, err := tx.ExecContext(ctx, `INSERT INTO effect VALUES (2)`); err != nil {
					return err
				}
				_, err := hasty.pool.ExecContext(ctx, statement)
				return err
			}))
		_, err := witness.Handle(t.Context(), m)
		if err == nil || !strings.Contains(err.Error(), "use it for all writes") {
			t.Errorf("got error %v, want one that says how to write", err)
		}
		w.equal("effects of a failure", query[int](w, `SELECT count(*) FROM effect`), 0)
		statement = `SELECT * FROM effect`
		_, err = witness.Handle(t.Context(), m)
		w.must(err)
		w.equal("effects", query[int](w, `SELECT count(*) FROM effect`), 1)
	})
}

// The call waits for its own handler, and is told so when its context ends.
func TestAHandlerThatCallsTransactSeparately(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		witness := events.NewWitness(w.store,
			handler(func(ctx context.Context, _ events.WitnessTx) error {
				ctx, cancel := context.WithCancel(ctx)
				cancel()
				return w.store.TransactSeparately(ctx,
					func(context.Context, *sql.Tx) error { return nil })
			}))
		_, err := witness.Handle(t.Context(), w.message())
		if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "deadlocks") {
			t.Errorf("got error %v, want one that says for whom it waits", err)
		}
	})
}

// TestAHandlerThatBeginsAnotherTransaction commits nothing after it has ended the inbox's own, so
// that the event is not handled twice without notice.
func TestAHandlerThatBeginsAnotherTransaction(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		m := w.message()
		w.exec(`CREATE TABLE effect (n INTEGER)`)
		witness := events.NewWitness(w.store,
			handler(func(ctx context.Context, tx events.WitnessTx) error {
				for _, statement := range []string{"ROLLBACK", "BEGIN IMMEDIATE",
					`INSERT INTO effect VALUES (1)`} {
					if _, err := tx.ExecContext(ctx, statement); err != nil {
						return err
					}
				}
				return nil
			}))
		if _, err := witness.Handle(t.Context(), m); !errors.Is(err, inbox.ErrTxEnded) {
			t.Errorf("got error %v, want %v", err, inbox.ErrTxEnded)
		}
		w.equal("effects", query[int](w, `SELECT count(*) FROM effect`), 0)
		w.enqueue(thing("key", 2)) // the connection was given back without the lock
	})
}

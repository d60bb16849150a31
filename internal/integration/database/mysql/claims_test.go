package mysql_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// deliver has a consumer with one attempt handle the event with an id.
func (w *world) deliver(id outbox.ID, handle func(*sql.Tx) error) inbox.Outcome {
	m := &outbox.Message{ID: id, Type: "thing.happened", Version: 1}
	consumer := inbox.New("books", w.store, map[string]inbox.Route[*sql.Tx]{
		m.TypeName(): func(_ context.Context, tx *sql.Tx, _ *outbox.Message) error {
			return handle(tx)
		},
	}).Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark})
	outcome, err := consumer.Handle(w.Context(), m)
	if err != nil {
		w.Log(err)
	}
	return outcome
}

func succeed(*sql.Tx) error { return nil }

// deliverTwice checks that each of n new events is applied once.
func (w *world) deliverTwice(n int) {
	w.Helper()
	for range n {
		id := uuid.New()
		w.equal("first delivery", w.deliver(id, succeed), inbox.OutcomeApplied)
		w.equal("second delivery", w.deliver(id, succeed), inbox.OutcomeDuplicate)
	}
}

// sessionStatus reads a counter of the pool's only connection.
func (w *world) sessionStatus(name string) (n int) {
	w.Helper()
	w.must(w.pool.QueryRow("SHOW SESSION STATUS LIKE '"+name+"'").Scan(&name, &n))
	return n
}

func TestHealthyConsumerReadsNoCountersAndPreparesItsClaimOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with("interpolateParams=true")
	w.pool.SetMaxOpenConns(1)
	w.deliverTwice(3)
	w.equal("reads of the status, with this one", w.sessionStatus("Com_show_status"), 1)
	w.equal("preparations", w.sessionStatus("Com_stmt_prepare"), 1)
	w.equal("prepared claims", w.sessionStatus("Com_stmt_execute"), 5)
}

func TestOnlyTheFirstUnexplainedRollbackIsRepeatedForFree(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, want := range []int{2, 1} {
		calls := 0
		outcome := w.deliver(uuid.New(), func(tx *sql.Tx) error {
			calls++
			_, err := tx.Exec("ROLLBACK")
			return err
		})
		w.equal("outcome", outcome, inbox.OutcomeParked)
		w.equal("calls", calls, want)
	}
}

//go:build servers

package relay_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (w *world) deadMessages() int {
	w.Helper()
	r, err := w.store.ListDeadMessages(w.Context(), inboxstore.ListDeadMessagesParams{Limit: 100})
	w.must(err)
	return len(r.Messages)
}

// TestALostConnectionCostsNoAttempt has the server end the handler's session, as a failover does,
// while a consumer gives up after its first attempt. The database works again at once.
func TestALostConnectionCostsNoAttempt(t *testing.T) {
	t.Parallel()
	for name, last := range map[string]string{"in the handler": "SELECT 1", "at the commit": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			losing := true
			c := inbox.New[pgx.Tx]("stock", w.store, map[string]inbox.Route[pgx.Tx]{
				"thing.happened@1": func(ctx context.Context, tx pgx.Tx, _ *outbox.Message) error {
					if !losing {
						return nil
					}
					losing = false
					w.exec(`SELECT pg_terminate_backend($1, 60000)`,
						int32(tx.Conn().PgConn().PID()))
					if last == "" {
						return nil
					}
					_, err := tx.Exec(ctx, last)
					return err
				},
			}).Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark})
			m := delivery()
			if _, err := c.Handle(t.Context(), m); !errors.Is(err, inbox.ErrConnectionLost) {
				t.Errorf("got %v, want ErrConnectionLost", err)
			}
			w.equal("dead messages", w.deadMessages(), 0)
			outcome, err := c.Handle(t.Context(), m)
			w.must(err)
			w.equal("the redelivery", outcome, inbox.OutcomeApplied)
		})
	}
}

// TestAHandlerThatHangsIsGivenUpOn has a message whose handler never gets an answer. The end of its
// time closes the connection, too.
func TestAHandlerThatHangsIsGivenUpOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c := w.acting(statements("SELECT pg_sleep(3600)")).
		Configure(inbox.Config{MaxAttempts: 2, OnFailure: inbox.PolicyPark}).
		Use(inbox.Timeout(50 * time.Millisecond))
	m := delivery()
	if _, err := c.Handle(t.Context(), m); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the end of its time", err)
	}
	// The server ends the transaction, which holds the event's claim, after the call has returned.
	eventually.True(t, "the server to release the claim", func() bool {
		return query[bool](w, `SELECT count(*) = 0 FROM pg_stat_activity
			WHERE datname = current_database() AND backend_xid IS NOT NULL`)
	})
	outcome, err := c.Handle(t.Context(), m)
	w.must(err)
	w.equal("after its last attempt", outcome, inbox.OutcomeParked)
	w.equal("effects", w.effects(), 0)
}

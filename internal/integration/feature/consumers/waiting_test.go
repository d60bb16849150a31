//go:build servers

package consumers_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Each key fails in one of three ways, and no event succeeds in between.
func TestMessagesLeaveTheBrokerHoweverManyKeysFail(t *testing.T) {
	t.Parallel()
	pool, _ := openPostgreSQL(t, func(*pgxpool.Config) {})
	books := consumer(events.NewStore(pool),
		inbox.Config{OnFailure: inbox.PolicyHold, MaxAttempts: 2},
		func(_ context.Context, _ pgx.Tx, m *outbox.Message) error {
			if m.Topic == "invalid" {
				return outbox.Permanent(errRefused)
			}
			return errRefused
		})
	r := inbox.NewRetrier(books, inbox.RetryConfig{})
	store := func(key int, topic string, attempts int) int {
		m := message(key)
		m.Key, m.Topic = fmt.Sprint(key), topic
		var cause error
		for range attempts {
			_, cause = books.Handle(t.Context(), m)
		}
		n, _ := r.Store(t.Context(), m, cause, time.Hour)
		return n
	}

	for key := 0; key < 1020; key += 3 {
		equal(t, "stored after a permanent failure", store(key, "invalid", 1), 1)
		equal(t, "stored after the last attempt", store(key+1, "failing", 2), 1)
		equal(t, "stored for a retry", store(key+2, "failing", 1), 1)
	}
}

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

func TestServersMessagesStayWithTheBrokerWhenEveryKeyFails(t *testing.T) {
	t.Parallel()
	pool, _ := openPostgreSQL(t, func(*pgxpool.Config) {})
	books := consumer(events.NewStore(pool), inbox.Config{},
		func(_ context.Context, _ pgx.Tx, m *outbox.Message) error {
			if m.Key == "" {
				return nil
			}
			return errRefused
		})
	r := inbox.NewRetrier(books, inbox.RetryConfig{})
	store := func(key int) int {
		m := message(key)
		m.Key = fmt.Sprint(key)
		_, cause := books.Handle(t.Context(), m)
		n, _ := r.Store(t.Context(), m, cause, time.Hour)
		return n
	}
	for key := range 1000 {
		equal(t, "stored", store(key), 1)
	}
	equal(t, "stored for a further key", store(1000), 0)
	equal(t, "stored for a held key", store(0), 1)
	expect(t, books, message(0), inbox.OutcomeApplied)
	equal(t, "stored after a success", store(1000), 1)
}

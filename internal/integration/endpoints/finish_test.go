package endpoints_test

import (
	"database/sql"
	"errors"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestFinishReportsPendingDeadAndDeclinedJob(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		var job atomic.Pointer[uuid.UUID]
		var repaired atomic.Bool
		s := connect(t, name, url, func(id uuid.UUID) (string, error) {
			if job.Store(&id); !repaired.Load() {
				return "", outbox.Permanent(errors.New("misconfigured"))
			}
			return "", events.ErrChargePayDeclined.WithDetail("card expired")
		})
		server, key := httptest.NewServer(s), uuid.NewString()
		defer server.Close()
		target := server.URL + "/payments"
		equal(t, "without a runner", post(target, key, tenEuros).status, 409)
		equal(t, "other content", post(target, key, "{}").status, 422)

		runner, err := jobs.NewRunner(s.store, quickJobs, s.queue)
		must(t, err)
		done := make(chan error)
		go func() { done <- runner.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		equal(t, "dead job", settle(target, key).status, 500)
		expectRows(t, db, 1, 1, 1)

		repaired.Store(true)
		_, err = jobs.Replay(t.Context(), s.store, *job.Load())
		must(t, err)
		got := settle(target, key)
		equal(t, "declined", got, response{402, true, got.body})
		equal(t, "detail in "+got.body, strings.Contains(got.body, "card expired"), true)
		expectRows(t, db, 1, 2, 1)
	})
}

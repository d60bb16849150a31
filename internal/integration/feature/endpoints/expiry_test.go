//go:build servers

package endpoints_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// passHours moves the times of all keys and jobs into the past.
func passHours(t *testing.T, engine string, db *sql.DB, hours int64) {
	span := fmt.Sprintf("interval '%d hours'", hours)
	if engine == "sqlite" || engine == "mysql" {
		span = fmt.Sprint(hours * 3600e6)
	}
	execute(t, db, "UPDATE idempotency_key SET expires_at = expires_at - "+span)
	execute(t, db, "UPDATE job SET available_at = available_at - "+span)
}

func TestSweepOfRecentKeysLeavesOlderAndUnexpiredKeys(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		s := connect(t, name, url, nil)
		recent := parts.Of(s.store).RecentKeys
		equal(t, "the store sweeps recent keys", recent != nil, name != "sqlite")
		if recent == nil {
			return
		}

		// The keys are created first and expire afterwards, because requests sweep keys too.
		server := httptest.NewServer(s)
		defer server.Close()
		for range 4 {
			equal(t, "status", post(server.URL+"/charges", uuid.NewString(), tenEuros).status, 201)
		}
		server.Close()
		ids := keyIDs(t, db)
		for i, hours := range []int64{100, 2, 1} { // the last key does not expire
			statement := "UPDATE idempotency_key SET expires_at = now() - interval '%d hours' " +
				"WHERE id = $1"
			if name == "mysql" {
				statement = "UPDATE idempotency_key " +
					"SET expires_at = (UNIX_TIMESTAMP() - %d * 3600) * 1000000 WHERE id = ?"
			}
			_, err := db.ExecContext(t.Context(), fmt.Sprintf(statement, hours), ids[i])
			must(t, err)
		}

		for _, want := range []int{1, 1, 0} {
			deleted, err := recent.SweepRecentKeys(t.Context(), 10*time.Hour, 1)
			must(t, err)
			equal(t, "deleted keys", deleted, want)
		}
		equal(t, "remaining keys", fmt.Sprint(keyIDs(t, db)), fmt.Sprint([]any{ids[0], ids[3]}))
	})
}

// keyIDs returns the ids of the stored keys, in ascending order.
func keyIDs(t *testing.T, db *sql.DB) (ids []any) {
	rows, err := db.QueryContext(t.Context(), "SELECT id FROM idempotency_key ORDER BY id")
	must(t, err)
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var id any
		must(t, rows.Scan(&id))
		ids = append(ids, id)
	}
	must(t, rows.Err())
	return ids
}

func TestFinishKeyLastsForItsTTLAfterTheJob(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		var job uuid.UUID
		failure := outbox.Permanent(errors.New("misconfigured"))
		s := connect(t, name, url, func(id uuid.UUID) (string, error) {
			job = id
			return "paid", failure
		})
		server, key := httptest.NewServer(s), uuid.NewString()
		defer server.Close()
		send := func() int { return post(server.URL+"/payments", key, tenEuros).status }
		sweepAfter := func(hours int64) int {
			passHours(t, name, db, hours)
			n, err := idempotency.Sweep(t.Context(), s.store.(storage.Store))
			must(t, err)
			return n
		}
		equal(t, "first request", send(), 409)
		equal(t, "swept while the job waits", sweepAfter(100), 0)
		jobstest.Drain(t, s.store, s.queue)
		passHours(t, name, db, 100)
		equal(t, "retry while the job is dead", send(), 500)

		passHours(t, name, db, 12)
		_, failure = jobs.OperatorOf(s.store).Replay(t.Context(), job)
		jobstest.Drain(t, s.store, s.queue)
		equal(t, "swept within the ttl", sweepAfter(23), 0)
		equal(t, "retry within the ttl", send(), 201)
		expectRows(t, db, 1, 2, 1)
		equal(t, "swept after the ttl", sweepAfter(2), 1)

		for range 2 { // the second request finds an expired key that was not swept
			equal(t, "new request", send(), 409)
			jobstest.Drain(t, s.store, s.queue)
			passHours(t, name, db, 25)
		}
		jobstest.Drain(t, s.store, s.queue) // deletes the jobs
		equal(t, "swept without its job", sweepAfter(0), 1)
		expectRows(t, db, 3, 6, 0)
	})
}

func TestRelayWithoutRightsOnJobsStillSweepsKeys(t *testing.T) {
	t.Parallel()
	url, db := createPostgreSQL(t)
	server := httptest.NewServer(connect(t, "postgresql", url, nil))
	defer server.Close()
	equal(t, "finished", post(server.URL+"/charges", uuid.NewString(), tenEuros).status, 201)
	equal(t, "waiting", post(server.URL+"/payments", uuid.NewString(), tenEuros).status, 409)
	passHours(t, "postgresql", db, 100)

	role := "relay_" + uuid.NewString()[:8]
	execute(t, db, "CREATE ROLE "+role)
	defer execute(t, db, "DROP OWNED BY "+role+"; DROP ROLE "+role)
	execute(t, db, "GRANT SELECT, UPDATE, DELETE ON idempotency_key TO "+role)
	relay := connect(t, "postgresql", url+"&role="+role, nil)
	n, err := idempotency.Sweep(t.Context(), relay.store.(storage.Store))
	must(t, err)
	equal(t, "swept keys", n, 1)
}

// oneBill gives every request the same unique job.
type oneBill struct{}

func (oneBill) ChargePay(
	ctx context.Context, tx events.ChargePayTx, _ events.ChargePayRequest,
) (events.PaymentCaptureV1, error) {
	return events.PaymentCaptureV1{ChargeID: uuid.Max, AccountID: uuid.Max},
		execSQLite(ctx, tx.Tx, "INSERT INTO charge VALUES (1)")
}

func TestFinishRefusesAnotherRequestsJob(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	h := events.NewStore(db).ChargePayHandler(oneBill{},
		func(*http.Request) string { return uuid.NewString() })
	h.ServeHTTP(httptest.NewRecorder(), idempotencytest.NewRequest("POST", "/payments", tenEuros))
	server := httptest.NewServer(h)
	defer server.Close()
	_, err := events.NewClient(server.URL).ChargePay(t.Context(),
		events.ChargePayRequest{Total: events.Money{Amount: 1, Currency: "EUR"}})
	var call *idempotency.CallError
	if !errors.Is(err, idempotency.ErrDuplicateJob) || !errors.As(err, &call) || call.Attempts > 1 {
		t.Errorf("got %v, want ErrDuplicateJob without a retry", err)
	}
	expectRows(t, db, 1, 0, 1)
}

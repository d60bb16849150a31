//go:build servers

package endpoints_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/idempotencytest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (sqliteAPI) LineLabel(
	ctx context.Context, tx events.LineLabelTx, r events.LineLabelRequest,
) (events.LineLabelResponse, error) {
	idempotency.ResponseHeader(ctx).Set("X-Revision", "7")
	failures := map[string]error{
		"closed": events.ErrLineLabelClosed,
		"broken": fmt.Errorf("secret: %w", idempotency.ErrMismatch),
	}
	return events.LineLabelResponse{Text: fmt.Sprintln(r.Ledger, r.Line, r.Label)},
		errors.Join(execSQLite(ctx, tx.Tx, "INSERT INTO charge VALUES (1)"), failures[r.Label])
}

func newAPI(t *testing.T, opts ...idempotency.Option) (http.Handler, *sql.DB) {
	_, db := createSQLite(t)
	api := sqliteAPI{reached: func(string) {}}
	return events.NewHandler(events.NewStore(db), api, account, opts...), db
}

func TestClientRetriesLostResponsesOnly(t *testing.T) {
	t.Parallel()
	h, db := newAPI(t)
	server := httptest.NewServer(h)
	defer server.Close()
	client := events.NewClient(server.URL)
	client.MaxDelay = time.Millisecond
	client.HTTP = &http.Client{Transport: idempotencytest.LoseResponses(nil, 3)}
	for _, ledger := range []string{"a/b?c={line} é", ".."} {
		r := events.LineLabelRequest{Ledger: ledger, Line: -1 << 63, Label: "x"}
		got, err := client.LineLabel(t.Context(), r)
		must(t, err)
		equal(t, "response", got.Text, fmt.Sprintln(ledger, r.Line, "x"))
	}
	for _, step := range []struct {
		label string
		want  error
	}{{"closed", events.ErrLineLabelClosed}, {"a", nil}, {"b", idempotency.ErrMismatch}} {
		_, err := client.LineLabel(t.Context(),
			events.LineLabelRequest{Ledger: "l", Label: step.label}, idempotency.WithKey(` "k\ `))
		var call *idempotency.CallError
		if !errors.Is(err, step.want) || errors.As(err, &call) && call.Attempts != 1 {
			t.Errorf("got %v, want %v at the first attempt", err, step.want)
		}
	}
	expectRows(t, db, 3, 0, 3)
}

type outcomes []string

func (o *outcomes) Observe(m metrics.Measurement) {
	if m.Metric == metric.Requests {
		*o = append(*o, m.LabelValues[1])
	}
}

func TestHandlerAnswersAndCountsEachOutcome(t *testing.T) {
	t.Parallel()
	var seen outcomes
	h, db := newAPI(t, idempotency.WithObserver(&seen))
	key, sent := uuid.NewString(), `{"sent_at":"2026-01-01T00:00:00Z",`+tenEuros[1:]
	for i, step := range [][5]string{
		{"PUT", "/ledgers/l/lines/x", "application/json", `{"label":"a"}`, "400 rejected"},
		{"PUT", "/ledgers/l/lines/1", "application/json", `{"label":"broken"}`, "500 failed"},
		{"POST", "/charges", "text/plain", tenEuros, "415 rejected"},
		{"POST", "/charges", "application/json", tenEuros, "201 created"},
		{"POST", "/charges", "", sent, "201 replayed"},
		{"POST", "/charges", "application/json", "{}", "422 payload_conflict"},
		{"POST", "/payments", "application/json", tenEuros, "409 in_flight"},
	} {
		w, r := httptest.NewRecorder(), idempotencytest.NewRequest(step[0], step[1], step[3])
		r.Header = http.Header{"Content-Type": {step[2]}, idempotency.KeyHeader: {key}}
		h.ServeHTTP(w, r)
		equal(t, w.Body.String(), fmt.Sprint(w.Code, " ", seen[i]), step[4])
		equal(t, "error text sent", strings.Contains(w.Body.String(), "secret"), false)
		equal(t, "Retry-After", w.Header().Get("Retry-After") != "", w.Code == 409)
	}
	got := idempotencytest.RequireReplayed(t, h,
		idempotencytest.NewRequest("PUT", "/ledgers/l/lines/1", `{"label":"a","line":2}`))
	equal(t, "response", got.Header().Get("X-Revision")+got.Body.String(),
		`7{"text":"l 1 a\u000a"}`)
	expectRows(t, db, 3, 2, 3)
}

func TestMiddlewareWarnsOfUnusedTransaction(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	var log strings.Builder
	wrap := events.NewStore(db).ChargeCreateMiddleware(account,
		idempotency.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	idempotencytest.RequireReplayed(t, wrap(http.RedirectHandler("/done", http.StatusSeeOther)),
		idempotencytest.NewRequest("POST", "/", ""))
	equal(t, "warnings", strings.Count(log.String(), "without asking for its transaction"), 1)
}

func TestVerifyChecksKeyTable(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		s := connect(t, name, url, nil)
		dropIndex := "DROP INDEX idempotency_expiry"
		if name == "mysql" {
			dropIndex += " ON idempotency_key"
		}
		for _, step := range [][2]string{
			{dropIndex, "idempotency_expiry"},
			{"ALTER TABLE idempotency_key DROP COLUMN fingerprint", "fingerprint"},
			{"DELETE FROM outbox_schema WHERE feature = 'idempotency'", "a migration is missing"},
		} {
			execute(t, db, step[0])
			got := fmt.Sprint(parts.Of(s.store.(storage.Store)).
				Inspect(t.Context(), eventstore.InspectParams{Diagnose: true}))
			equal(t, step[1]+" in "+got, strings.Contains(got, step[1]), true)
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, idempotencytest.NewRequest("POST", "/charges", tenEuros))
		equal(t, "status without the migration", w.Code, 503)
	})
}

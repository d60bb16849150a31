package health_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func wantResponse(t *testing.T, h http.Handler, want string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	if got := fmt.Sprint(w.Code, " ", w.Body); got != want+"\n" {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLivenessFailsOnlyWhileATaskIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m health.Monitor
		ctx := m.Context(t.Context())
		call, loop := waits.Watch(ctx, "call", time.Hour), waits.Watch(ctx, "loop", time.Hour)
		waits.Watch(ctx, "unlimited", math.MaxInt64)
		time.Sleep(time.Hour + time.Minute)
		wantResponse(t, m.Liveness(), "200 ok")
		time.Sleep(time.Second)
		wantResponse(t, m.Liveness(), "503 stuck: call, loop")
		call.Done()
		call.Done()
		wantResponse(t, m.Liveness(), "503 stuck: loop")
		loop.Beat()
		wantResponse(t, m.Liveness(), "200 ok")
	})
}

type inspected struct {
	*storetest.Store
	err error
}

func (s inspected) Parts() storage.Parts { return &parts.Store{Operator: s} }

func (s inspected) Inspect(
	context.Context, eventstore.InspectParams,
) (eventstore.InspectResult, error) {
	return eventstore.InspectResult{}, s.err
}

func TestReadinessNamesWhatADatabaseThatAnswersLacks(t *testing.T) {
	var m health.Monitor
	m.Context(t.Context())
	const mysql = "Error 1142 (42000): SELECT command denied to user 'secret'@'host' for table "
	const grant = "503 the role lacks a grant on table outbox; run verify"
	for err, want := range map[error]string{
		handlertx.ErrOutboxDenied:               grant,
		errors.New(mysql + "'outbox'"):          grant,
		errors.New(mysql + "`secret`.`outbox`"): grant,
		postgres.Description{}.Check(
			"shop"): "503 a setting or a policy of the database is wrong; " +
			"run verify",
	} {
		wantResponse(t, m.Readiness(inspected{err: err}), want)
	}
}

func TestReadinessFollowsStartDatabaseAndShutdown(t *testing.T) {
	var m health.Monitor
	ready := m.Readiness(inspected{})
	wantResponse(t, ready, "503 starting")
	ctx, stop := context.WithCancel(t.Context())
	m.Context(ctx)
	started := m.Starting("relay")
	wantResponse(t, ready, "503 starting: relay")
	started()
	wantResponse(t, ready, "200 ok")
	wantResponse(t, m.Readiness(inspected{err: errors.New("user=secret")}),
		"503 the database is unreachable or read-only")
	wantResponse(t, m.Readiness(inspected{err: eventstore.ErrUnusable}),
		"503 the tables do not match this release; run verify")
	stop()
	wantResponse(t, ready, "503 shutting down")
}

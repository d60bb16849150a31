package health

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const databaseTimeout = 2 * time.Second

// Liveness returns a handler that responds with 503 while Check fails, and 200 otherwise. It uses
// neither the database nor the broker.
func (m *Monitor) Liveness() http.Handler {
	return probe(func(context.Context) error { return m.Check() })
}

// Readiness returns a handler that responds with 200 if the process has started, is neither stuck
// nor shutting down, and can use the store's tables within two seconds. Otherwise it responds with
// 503 and the reason.
func (m *Monitor) Readiness(store storage.Store) http.Handler {
	return m.ReadinessOf("", store)
}

// ReadinessOf is like Readiness, but waits only for the start of one name given to Starting. An
// empty name stands for all.
func (m *Monitor) ReadinessOf(name string, store storage.Store) http.Handler {
	return probe(func(ctx context.Context) error {
		if err := errors.Join(m.checkRunning(name), m.Check()); err != nil {
			return err
		}
		return checkDatabase(ctx, eventstore.Of(store))
	})
}

// Starting fails readiness, with the given name in the reason, until started is called.
func (m *Monitor) Starting(name string) (started func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.starting = append(m.starting, name)
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		i := slices.Index(m.starting, name)
		m.starting = slices.Delete(m.starting, i, i+1)
	})
}

func (m *Monitor) checkRunning(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.running == nil:
		return errors.New("starting")
	case m.running.Err() != nil:
		return errors.New("shutting down")
	case name == "" && len(m.starting) > 0, slices.Contains(m.starting, name):
		return fmt.Errorf("starting: %s", strings.Join(m.starting, ", "))
	}
	return nil
}

// checkDatabase omits the driver's error, which names hosts and users, as probes are anonymous.
func checkDatabase(ctx context.Context, store eventstore.Operator) error {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	switch _, err := store.Inspect(ctx, eventstore.InspectParams{}); {
	case err == nil:
		return nil
	case errors.Is(err, eventstore.ErrUnusable):
		return errors.New("the tables do not match this release; run verify")
	case handlertx.IsDenied(err):
		if object := deniedObject.FindStringSubmatch(err.Error()); object != nil {
			return fmt.Errorf("the role lacks a grant on %s %s; run verify", object[1], object[2])
		}
		return errors.New("the role lacks a grant; run verify")
	case errors.As(err, new(eventstore.RefusedSetting)):
		return errors.New("a setting or a policy of the database is wrong; run verify")
	}
	return errors.New("the database is unreachable or read-only")
}

// deniedObject captures the kind and the name of the object in a refusal by PostgreSQL or MySQL.
// It leaves out MariaDB's name of the database.
var deniedObject = regexp.MustCompile(
	" for (table|view|sequence|function|schema) (?:`[^`]*`\\.)?[`'\"]?(\\w+)")

type probe func(context.Context) error

func (check probe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if err := check(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
}

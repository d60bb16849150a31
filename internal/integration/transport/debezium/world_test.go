//go:build servers

package debezium_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/captured/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// world is a database with the tables of the captured fixture.
type world struct {
	*testing.T
	pool      *pgxpool.Pool
	store     *events.Store
	log       *slog.Logger
	publisher func(context.Context) (outbox.Publisher, error) // for verify
}

func newWorld(t *testing.T, pool *pgxpool.Pool) *world {
	w := &world{T: t, pool: pool, store: events.NewStore(pool),
		log: slog.New(slog.NewTextHandler(t.Output(), nil))}
	w.exec(fixtures.Schema("postgresql/captured"))
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) exec(sql string) {
	w.Helper()
	_, err := w.pool.Exec(w.Context(), sql)
	w.must(err)
}

func (w *world) count(from string, args ...any) (n int) {
	w.Helper()
	w.must(w.pool.QueryRow(w.Context(), "SELECT count(*) FROM "+from, args...).Scan(&n))
	return n
}

func (w *world) expect(want int, from string) {
	w.Helper()
	if got := w.count(from); got != want {
		w.Errorf("%s has %d rows, want %d", from, got, want)
	}
}

// awaitCount waits until a query finds the given number of rows.
func (w *world) awaitCount(want int, from string) {
	w.Helper()
	eventually.Equal(w, "rows of "+from, func() int { return w.count(from) }, want)
}

func (w *world) enqueue(versions []events.Event, opts ...outbox.EnqueueOption) (id outbox.ID) {
	w.Helper()
	w.must(pgx.BeginFunc(w.Context(), w.pool, func(tx pgx.Tx) (err error) {
		id, err = w.store.EnqueueVersions(w.Context(), tx, versions, opts...)
		return err
	}))
	return id
}

// relay runs the relay command, configured as in a scaffolded program.
func (w *world) relay(p outbox.Publisher) (stop func()) {
	return servicetest.Go(w, func(ctx context.Context) error {
		c := servicetest.OnBroker(w.store, servicetest.Publishing(p), events.PayloadTypes())
		c.Service.RelayStore = events.NewStore(w.pool)
		c.Service.Relay.Logger = w.log
		process := operate.Process{Args: []string{"relay"}, Stdout: w.Output(), Stderr: w.Output()}
		if operate.Run(ctx, c, process) != 0 {
			return errors.New("the relay command failed")
		}
		return nil
	})
}

// operate runs a command, and checks its exit code and output.
func (w *world) operate(command string, code int, want ...string) {
	w.Helper()
	if err := w.try(command, code, want...); err != nil {
		w.Error(err)
	}
}

// awaitCommand is like operate for a read-only command whose result depends on other processes.
func (w *world) awaitCommand(command string, code int, want ...string) {
	w.Helper()
	eventually.Succeeds(w, func() error { return w.try(command, code, want...) })
}

func (w *world) try(command string, code int, want ...string) error {
	config := servicetest.OnStore(w.store, events.PayloadTypes()...)
	if w.publisher != nil {
		broker := &servicetest.Transport{Connect: w.publisher}
		config = servicetest.OnBroker(w.store, broker, events.PayloadTypes())
	}
	out, got := servicetest.Try(w, config, command)
	isMissing := func(text string) bool { return !strings.Contains(out, text) }
	if got != code || slices.ContainsFunc(want, isMissing) {
		return fmt.Errorf("%s exited with %d, want %d and %q:\n%s", command, got, code, want, out)
	}
	return nil
}

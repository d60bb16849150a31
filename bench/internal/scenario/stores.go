package scenario

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/host"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/stores"
	"golang.org/x/sync/errgroup"
)

// setUpConns is the number of connections that create or fill stores at a time.
const setUpConns = 4

// layout is the way in which stores are kept apart.
type layout string

const (
	asDatabases layout = "databases"
	asSchemas   layout = "schemas"
)

// estate is a list of migrated stores, and a broker if withBroker was called.
type estate struct {
	host.Config
	databases []*lab.Database // one for each store, or one for all schemas
	broker    *natsenv.Server
}

func storeName(i int) string { return fmt.Sprintf("store%04d", i) }

// newEstate creates n stores, whose names sort in the order of the list.
func newEstate(
	ctx context.Context, l *lab.Lab, fixture host.Fixture, as layout, n int,
) (*estate, error) {
	e, began := &estate{Fixture: fixture}, time.Now()
	script := fixtures.Schema(string(fixture))
	var group errgroup.Group
	group.SetLimit(setUpConns)
	for i := range n {
		if as == asDatabases || i == 0 {
			db, err := l.Database(ctx, setUpConns)
			if err != nil {
				group.Go(func() error { return err })
				break
			}
			e.databases = append(e.databases, db)
		}
		db, name := e.databases[len(e.databases)-1], storeName(i)
		location, migration := stores.Location{Name: name, URL: db.URL}, script
		if as == asSchemas {
			location.Schema = name
			migration = fmt.Sprintf("CREATE SCHEMA %s; SET LOCAL search_path = %[1]s;\n%s", name,
				script)
		}
		e.Stores = append(e.Stores, location)
		group.Go(func() error {
			_, err := db.Exec(ctx, migration)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		e.drop()
		return nil, fmt.Errorf("bench: create %d %s: %w", n, as, err)
	}
	for _, db := range e.databases {
		db.Reset() // leaves the server's connections to the service
	}
	slog.Info("created stores", string(as), n, "took", time.Since(began))
	return e, nil
}

// withBroker starts a JetStream server for the service.
func (e *estate) withBroker() (err error) {
	if e.broker, err = natsenv.Start(natsenv.Config{}); err == nil {
		e.NATS = e.broker.URL()
	}
	return err
}

func (e *estate) drop() {
	if e.broker != nil {
		if err := e.broker.Close(); err != nil {
			slog.Warn("bench: a broker did not stop cleanly", "error", err)
		}
	}
	var dropping sync.WaitGroup // together, so that they share checkpoints
	for _, db := range e.databases {
		dropping.Go(db.Drop)
	}
	dropping.Wait()
}

// until checks a condition at an interval until it holds or fails, for at most drainTimeout.
func until(ctx context.Context, every time.Duration, goal string, f func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for {
		if holds, err := f(); holds || err != nil {
			return err
		}
		if !wait(ctx, every) {
			return fmt.Errorf("bench: wait for %s: %w", goal, ctx.Err())
		}
	}
}

// stopwatch records the publish times of chosen events, by their keys.
type stopwatch struct{ laps sync.Map }

// lap has the times of one event. Its field published is set once done is closed.
type lap struct {
	trip
	done chan struct{}
}

// time calls commit, which enqueues an event with a new key in a transaction. The lap counts as
// sent from before that transaction.
func (w *stopwatch) time(key string, commit func() error) (*lap, error) {
	l := &lap{trip{sent: time.Now()}, make(chan struct{})}
	w.laps.Store(key, l)
	err := commit()
	l.committed = time.Now()
	return l, err
}

// publish is for host.Config.Published.
func (w *stopwatch) publish(m *outbox.Message) {
	if l, timed := w.laps.LoadAndDelete(m.Key); timed {
		l.(*lap).published = time.Now()
		close(l.(*lap).done)
	}
}

// awaitLaps returns the times of events, once they are all published.
func awaitLaps(ctx context.Context, laps []*lap) (trips []trip, _ error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for _, l := range laps {
		select {
		case <-l.done:
			trips = append(trips, l.trip)
		case <-ctx.Done():
			return nil, fmt.Errorf("bench: an event was not published: %w", ctx.Err())
		}
	}
	return trips, nil
}

package scenario

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// sqliteLatency measures how soon an event is published after its commit if nothing else happens.
// A relay with a pool of its own shares nothing with the service but the file, as if it were in
// another process. The relay in the service's process gets too few events to pace its reads.
func sqliteLatency(ctx context.Context, l *lab.Lab) (report.Result, error) {
	n := 70
	rounds := lab.Pick(l, 3, 1)
	delays, err := interleave(rounds,
		func() (float64, error) { return followFile(ctx, n/3, false, 200*time.Millisecond) },
		func() (float64, error) { return followFile(ctx, n, true, 25*time.Millisecond) },
		func() (float64, error) { return followFile(ctx, n/10, true, time.Second) })
	if err != nil {
		return report.Result{}, err
	}
	what := "SQLite: COMMIT returned to publish, relay in "
	return report.Result{Claims: []report.Claim{
		{
			What:   what + "the service's process, about 5 events/s, p50",
			Values: delays[0], Unit: "ms", Bound: report.AtMost(1),
		},
		{What: what + "another process, about 40 events/s, p50", Values: delays[1], Unit: "ms"},
		{What: what + "another process, about 1 event/s, p50", Values: delays[2], Unit: "ms"},
	}}, nil
}

// followFile returns the median time from a commit to its event's publish in milliseconds. The mean
// silence before each commit is gap.
func followFile(ctx context.Context, n int, elsewhere bool, gap time.Duration) (float64, error) {
	db, err := lab.NewFile()
	if err != nil {
		return 0, err
	}
	defer db.Drop()
	if _, err := db.ExecContext(ctx, fixtures.Schema("sqlite/plain")); err != nil {
		return 0, err
	}
	service := sqlite.NewStore(db.DB)
	relays := service
	if elsewhere {
		pool, err := lab.OpenFile(db.Path)
		if err != nil {
			return 0, err
		}
		defer func() { _ = pool.Close() }()
		relays = sqlite.NewStore(pool)
	}
	published := make(arrivals)
	var delays []time.Duration
	err = besideRelay(ctx, relays, published, func(ctx context.Context) error {
		for i, o := range sales(n + n/10) {
			delay, err := published.follow(ctx, service, o, rand.N(2*gap))
			if err != nil {
				return err
			}
			if i >= n/10 { // the first ones only warm it up
				delays = append(delays, delay)
			}
		}
		return nil
	})
	p50 := measure.Milliseconds(measure.Percentile(delays, 0.5))
	slog.Info("followed on SQLite", "elsewhere", elsewhere, "p50 ms", p50,
		"p99 ms", measure.Milliseconds(measure.Percentile(delays, 0.99)))
	return p50, err
}

// besideRelay runs f while a relay publishes. If the relay fails, ctx ends for f.
func besideRelay(
	ctx context.Context, store storage.Store, publisher outbox.Publisher,
	f func(context.Context) error,
) error {
	relay, err := outbox.NewRelay(store, publisher, rival.Silent(outbox.Config{}))
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- relay.Run(ctx)
	}()
	failed := f(ctx)
	stop()
	return errors.Join(failed, <-ended)
}

// arrivals is a publisher that sends the time of each publish.
type arrivals chan time.Time

// Publish implements outbox.Publisher.
func (a arrivals) Publish(ctx context.Context, _ *outbox.Message) error {
	select {
	case a <- time.Now():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// follow commits an order's event after a while of silence, and returns the time from the return of
// COMMIT to its publish.
func (a arrivals) follow(
	ctx context.Context, store *sqlite.Store, o rival.Order, silence time.Duration,
) (time.Duration, error) {
	if !wait(ctx, silence) {
		return 0, ctx.Err()
	}
	err := store.Transact(ctx, func(tx *sql.Tx) error {
		_, err := store.EnqueueOrderPlacedV1(ctx, tx, rival.SQLiteOrder(o))
		return err
	})
	committed := time.Now()
	if err != nil {
		return 0, err
	}
	select {
	case at := <-a:
		return max(0, at.Sub(committed)), nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

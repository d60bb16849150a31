package scenario

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// retainEvents inserts $1 published events, of which the last $2 are from the past twelve hours and
// the others from two days ago. Each key has four consecutive events.
const retainEvents = `
	INSERT INTO outbox_sent (shard, seq, id, type, version, topic, key, payload, content_type,
		attempts, created_at, sent_at)
	SELECT 0, $1 - n, gen_random_uuid(), 'order.placed', 2, 'orders', 'order-' || n / 4,
		convert_to('{"shop": "' || repeat('x', 150) || '"}', 'UTF8'), 'application/json', 0, at, at
	FROM generate_series($1::int - 1, 0, -1) AS n, LATERAL (SELECT now() - CASE
		WHEN n < $2::int THEN n * interval '12 hours' / $2
		ELSE interval '2 days' + n * interval '10 ms' END) AS t (at)`

// historyAmongRetained shows that the events outside --since do not slow the history command.
func historyAmongRetained(ctx context.Context, l *lab.Lab) (r report.Result, _ error) {
	few := lab.Pick(l, 100_000, 10_000)
	var variants []func() (float64, error)
	for _, total := range []int{few, 10 * few} {
		db, err := l.Database(ctx, 4)
		if err != nil {
			return r, err
		}
		defer db.Drop()
		if _, err := db.Exec(ctx, fixtures.Schema("postgresql/personal")); err != nil {
			return r, err
		}
		if _, err := db.Exec(ctx, retainEvents, total, few/2); err != nil {
			return r, err
		}
		if err := db.Analyse(ctx); err != nil {
			return r, err
		}
		store := events.NewStore(db.Pool)
		variants = append(variants, func() (float64, error) { return timeHistory(ctx, store) })
	}
	times, err := interleave(lab.Pick(l, 21, 3), variants...)
	if err != nil {
		return r, err
	}
	r.Claims = []report.Claim{{
		What: fmt.Sprintf("time of history among %s retained events, against %s",
			report.Number(float64(10*few)), report.Number(float64(few))),
		Values: times[1].Over(times[0]), Unit: "×", Bound: report.AtMost(2),
		Detail: millis(times[1]) + " against " + millis(times[0]),
	}}
	return r, nil
}

// timeHistory returns the milliseconds that the command takes for one recent key.
func timeHistory(ctx context.Context, store service.Store) (float64, error) {
	var out strings.Builder
	began := time.Now()
	config := service.Config{Store: store, Handlers: binding.Set{Types: events.PayloadTypes()}}
	code := operate.Run(ctx, operate.Config{Service: config},
		operate.Process{Args: []string{"history", "order-1000"}, Stdout: &out, Stderr: &out})
	took := time.Since(began)
	if code != operate.ExitOK || strings.Count(out.String(), "event order.placed@2") != 4 {
		return 0, fmt.Errorf("bench: history did not find the key's four events: %s", &out)
	}
	return 1000 * took.Seconds(), nil
}

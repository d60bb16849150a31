package scenario

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// deadPage is how many dead letters operators see at a time.
const deadPage = 50

// deadLetters measures what an operator waits for if there are many dead letters, beside many
// events that were published: the slowest kind of page, the command status, and the replay of all.
func deadLetters(ctx context.Context, l *lab.Lab) (report.Result, error) {
	dead, kept := lab.Pick(l, 1_000_000, 100_000), lab.Pick(l, 5_000_000, 200_000)
	var pages, published, status, rates measure.Series
	for range lab.Pick(l, 3, 1) {
		waits, err := operatorWaits(ctx, l, dead, kept)
		if err != nil {
			return report.Result{}, err
		}
		pages, published = append(pages, waits.page), append(published, waits.published)
		status, rates = append(status, waits.status), append(rates, waits.replay)
	}
	among := report.Number(float64(dead)) + " dead letters"
	beside := fmt.Sprintf("%s, beside %s published events", among, report.Number(float64(kept)))
	return report.Result{Claims: []report.Claim{
		{
			What:   fmt.Sprintf("list %d of %s, the slowest of five filters", deadPage, beside),
			Values: pages, Unit: "ms", Bound: report.AtMost(50),
		},
		{
			What:   fmt.Sprintf("list %d published events, the slower of two pages", deadPage),
			Values: published, Unit: "ms", Bound: report.AtMost(50),
		},
		{
			What: "the command status with " + beside, Values: status, Unit: "ms",
			Bound: report.AtMost(50),
		},
		{
			What: "replay " + among + " by the command dead replay", Values: rates,
			Unit: "events/s", Bound: report.AtLeast(20_000),
		},
	}}, nil
}

// waits are how long an operator waits, in milliseconds, and the events replayed in a second.
type waits struct{ page, published, status, replay float64 }

func operatorWaits(ctx context.Context, l *lab.Lab, dead, kept int) (w waits, err error) {
	keeping := rival.Relay{Retain: true}
	db, err := backlog(ctx, l, keeping, rival.Workload{})
	if err != nil {
		return w, err
	}
	defer db.Drop()
	store := keeping.Store(db).(operate.Store)
	if _, err := store.Maintain(ctx, storage.MaintainParams{}); err != nil { // makes partitions
		return w, err
	}
	if err := keep(ctx, db, kept); err != nil {
		return w, err
	}
	if _, err := db.Exec(ctx, `
		INSERT INTO messaging.app_outbox_dead (id, shard, seq, type, version, topic, key, payload,
			content_type, attempts, last_error, created_at, died_at)
		SELECT gen_random_uuid(), n % 64, n,
			CASE WHEN n % 1000 = 0 THEN 'order.seldom' ELSE 'order.placed' END, 1, 'orders',
			'order-' || n / 3, convert_to(repeat('x', 200), 'UTF8'), 'application/json', 12,
			'refused', now(), now() - ($1::bigint - n) * interval '1 ms'
		FROM generate_series(1, $1::bigint) AS n`, dead); err != nil {
		return w, fmt.Errorf("bench: make dead letters: %w", err)
	}
	if err := db.Analyse(ctx); err != nil {
		return w, err
	}
	if w.page, err = slowestPage(ctx, store, storage.StateDead, []storage.FindEventsParams{
		{Filter: storage.Filter{Type: "order.seldom"}}, {Filter: storage.Filter{Key: "order-5000"}},
	}); err != nil {
		return w, err
	}
	if w.published, err = slowestPage(ctx, store, storage.StatePublished, nil); err != nil {
		return w, err
	}
	if w.status, err = median(func() error { return run(ctx, store, "status") }); err != nil {
		return w, err
	}
	began := time.Now()
	err = run(ctx, store, "dead replay --all --write --reason benchmark --as bench")
	w.replay = measure.Rate(dead, time.Since(began))
	if err != nil {
		return w, err
	}
	left, err := store.CountEvents(ctx, storage.CountEventsParams{State: storage.StateDead})
	if err == nil && len(left.Counts) > 0 {
		err = fmt.Errorf("bench: dead letters are left after the replay of all")
	}
	return w, err
}

// run runs a command of operators.
func run(ctx context.Context, store operate.Store, line string) error {
	code := operate.Run(ctx, operate.Config{Store: store}, operate.Process{
		Args: strings.Fields(line), Stdout: io.Discard, Stderr: os.Stderr,
	})
	if code != operate.ExitOK {
		return fmt.Errorf("bench: %s: exit code %d", line, code)
	}
	return nil
}

// slowestPage returns how long the slowest of several pages takes, in milliseconds: those that are
// given, the first one of all, one behind 10,000 events and, of dead letters, one by the id.
func slowestPage(
	ctx context.Context, store operate.Store, state storage.State, pages []storage.FindEventsParams,
) (slowest float64, err error) {
	first, err := store.FindEvents(ctx, storage.FindEventsParams{State: state, Limit: 10_000})
	if err != nil {
		return 0, err
	}
	pages = append(pages, storage.FindEventsParams{},
		storage.FindEventsParams{After: first.End(storage.PageEnd{})})
	if state == storage.StateDead {
		pages = append(pages, storage.FindEventsParams{
			Filter: storage.Filter{IDs: []storage.ID{first.Events[5000].ID}},
		})
	}
	for _, p := range pages {
		p.State, p.Limit, p.Payloads = state, deadPage, true
		took, err := median(func() error {
			found, err := store.FindEvents(ctx, p)
			if err == nil && len(found.Events) == 0 {
				err = fmt.Errorf("bench: no event was found by %v", p.Filter)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		slowest = max(slowest, took)
	}
	return slowest, nil
}

// median returns how long f takes, in milliseconds: the median of several times.
func median(f func() error) (float64, error) {
	var times measure.Series
	for range 9 {
		began := time.Now()
		if err := f(); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began).Microseconds())/1000)
	}
	return times.Median(), nil
}

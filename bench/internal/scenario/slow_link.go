package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// addLargeEvents inserts $1 events of $2 bytes, each with its own key.
const addLargeEvents = `
	INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
	SELECT n % 16, gen_random_uuid(), 'order.placed', 1, 'shop.orders', n,
		convert_to('"' || repeat('x', $2::int - 2) || '"', 'UTF8'), 'application/json'
	FROM generate_series(1, $1::int) AS n`

// slowLink counts the bytes that a relay sends over a link on which its publishes time out. The
// link stands for one of 400 kB/s: it is ten times as fast, and the timeout a tenth of the default.
func slowLink(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	const events, size = 100, 300_000
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	db, err := l.Database(ctx, drainConns)
	if err != nil {
		return r, err
	}
	defer db.Drop()

	relay := rival.Relay{Config: outbox.Config{PublishTimeout: time.Second}}
	if err := relay.Prepare(ctx, db); err != nil {
		return r, err
	}
	if _, err := db.Exec(ctx, addLargeEvents, events, size); err != nil {
		return r, err
	}

	link, began := &rival.SlowLink{BytesPerSecond: 4_000_000}, time.Now()
	if err := relay.DrainOver(ctx, db, link, events); err != nil {
		return r, err
	}
	r.Claims = []report.Claim{{
		What:   "bytes sent to JetStream over a slow link, against 30 MB of payloads",
		Values: measure.Series{float64(link.Sent.Load()) / (events * size)}, Unit: "×",
		Bound:  report.AtMost(1.5),
		Detail: fmt.Sprintf("%.1f s at 4 MB/s", time.Since(began).Seconds()),
	}}
	return r, nil
}

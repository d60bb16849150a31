package scenario

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

const (
	batchSize = 100
	// singleDeliveries and batchDeliveries are how many messages a subscriber hands to the inbox at
	// a time, by default.
	singleDeliveries = 16
	batchDeliveries  = 3 * batchSize
)

// batches compares a consumer that handles messages in batches with the same one that handles each
// by itself. The handler sends one UPDATE.
func batches(ctx context.Context, l *lab.Lab) (report.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, inboxTimeout)
	defer cancel()
	db, err := l.Database(ctx, singleDeliveries+1)
	if err != nil {
		return report.Result{}, err
	}
	defer db.Drop()
	orders := rival.Uniform(lab.Pick(l, 20_000, 6_000)).Orders()
	for i := range orders { // a subscriber hands over one message of a key at a time
		orders[i].OrderID = uuid.New()
	}
	if err := prepareCounts(ctx, db, orders); err != nil {
		return report.Result{}, err
	}
	single, batched := counter(db, 1), counter(db, batchSize)
	rates, err := interleave(lab.Pick(l, 7, 3),
		func() (float64, error) { return deliverAll(ctx, single, orders, singleDeliveries) },
		func() (float64, error) { return deliverAll(ctx, batched, orders, batchDeliveries) })
	if err != nil {
		return report.Result{}, err
	}
	rounds := len(rates[0])
	return report.Result{Claims: []report.Claim{{
		What: fmt.Sprintf("a consumer of one UPDATE for each event: batches of %d against single "+
			"messages", batchSize),
		Values: rates[1].Over(rates[0]), Unit: "×", Bound: report.AtLeast(4),
		Detail: fmt.Sprintf("%s in batches, %s singly", perSecond(rates[1]), perSecond(rates[0])),
	}}}, expectCounts(ctx, db, 2*rounds*len(orders))
}

// prepareCounts creates the tables, with a row to update for each order.
func prepareCounts(ctx context.Context, db *lab.Database, orders []rival.Order) error {
	if err := (rival.Relay{}).Prepare(ctx, db); err != nil {
		return err
	}
	ids := make([]string, len(orders))
	for i, o := range orders {
		ids[i] = o.OrderID.String()
	}
	_, err := db.Exec(ctx, `CREATE TABLE counted (order_id uuid PRIMARY KEY, times bigint NOT NULL)
		WITH (fillfactor = 50)`)
	if err == nil {
		_, err = db.Exec(ctx, `INSERT INTO counted SELECT unnest($1::text[])::uuid, 0`, ids)
	}
	if err != nil {
		return fmt.Errorf("bench: prepare the consumer: %w", err)
	}
	return db.Analyse(ctx)
}

// counting implements events.StockConsumer.
type counting struct{}

// HandleOrderPlacedV1 implements events.StockConsumer.
func (counting) HandleOrderPlacedV1(
	ctx context.Context, tx events.StockTx, e events.OrderPlacedV1,
) error {
	tag, err := tx.Exec(ctx, `UPDATE counted SET times = times + 1 WHERE order_id = $1`, e.OrderID)
	if err == nil && tag.RowsAffected() != 1 {
		err = errors.New("bench: there is no such order")
	}
	return err
}

func counter(db *lab.Database, batch int) inbox.Handler {
	return events.NewStock(events.NewStore(db.Pool), counting{}).
		Configure(inbox.Config{Batch: batch})
}

// deliverAll returns how many new messages were applied in a second, with so many deliveries at a
// time.
func deliverAll(
	ctx context.Context, h inbox.Handler, orders []rival.Order, deliveries int,
) (float64, error) {
	d, err := newDelivery(ctx, h, orders)
	if err != nil {
		return 0, err
	}
	d.deliveries = deliveries
	err = d.deliver(ctx, 0, len(orders), inbox.OutcomeApplied)
	return measure.Rate(len(orders), d.took), err
}

func expectCounts(ctx context.Context, db *lab.Database, want int) error {
	var got int
	err := db.QueryRow(ctx, `SELECT sum(times) FROM counted`).Scan(&got)
	if err == nil && got != want {
		err = fmt.Errorf("bench: %d events were applied, want %d", got, want)
	}
	return err
}

package play

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// state holds the externally visible counts.
type state struct {
	Orders int // in the table
	Mugs   int // in stock
	Inbox  int // events that the inventory has applied

	Outbox int // events that are pending
	Sent   int // published events that the relay has settled

	OrderMessages int // in the broker's stream of shop.orders
	StockMessages int // in that of shop.stock
	Unhandled     int // order messages that the inventory has not acknowledged
}

const (
	allMugs = 100
	unknown = -1 // the broker's figures, while it is down
)

func (w *world) observe(ctx context.Context) (s state, err error) {
	err = w.db.QueryRowContext(ctx, `
		SELECT (SELECT count(*) FROM orders), (SELECT available FROM stock WHERE sku = 'mug'),
		       (SELECT count(*) FROM inbox), (SELECT count(*) FROM outbox),
		       (SELECT count(*) FROM outbox_sent)`,
	).Scan(&s.Orders, &s.Mugs, &s.Inbox, &s.Outbox, &s.Sent)
	if err != nil {
		return s, fmt.Errorf("read the database: %w", err)
	}
	if w.brokerIsDown {
		s.OrderMessages, s.StockMessages, s.Unhandled = unknown, unknown, unknown
		return s, nil
	}
	if s.OrderMessages, err = w.broker.Count(ctx, OrderTopic); err == nil {
		s.StockMessages, err = w.broker.Count(ctx, StockTopic)
	}
	if err == nil {
		s.Unhandled, err = w.broker.Unhandled(ctx)
	}
	if err != nil {
		return s, fmt.Errorf("read the broker: %w", err)
	}
	return s, nil
}

// reach applies change to the previous state, waits for the system to match, and prints it.
func (w *world) reach(ctx context.Context, step string, change func(*state)) error {
	want, got := w.now, state{}
	change(&want)
	err := until(ctx, step, func() (done bool, err error) {
		got, err = w.observe(ctx)
		return err == nil && got == want, err
	})
	if err != nil {
		return fmt.Errorf("%w\n  got  %+v\n  want %+v", err, got, want)
	}
	w.now = want
	w.row(step, want)
	return nil
}

const (
	patience = 3 * time.Minute
	interval = 20 * time.Millisecond
)

// until waits until a condition is met. An error counts as not yet met.
func until(ctx context.Context, what string, met func() (bool, error)) error {
	deadline := time.After(patience)
	for {
		done, err := met()
		if done && err == nil {
			return nil
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return errors.Join(fmt.Errorf("%q has not come about within %v", what, patience), err)
		}
	}
}

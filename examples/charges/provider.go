package main

import (
	"context"
	"database/sql"
	"errors"
)

// provider simulates a payment provider. Like a real one, it commits independently of the service
// and takes one payment per idempotency key.
type provider struct{ db *sql.DB }

const cardLimit = 100_000

var errDeclined = errors.New("the amount exceeds the card's limit")

func (p provider) capture(ctx context.Context, key string, amount int64) (ref string, err error) {
	if amount > cardLimit {
		return "", errDeclined
	}
	err = p.db.QueryRowContext(ctx, `INSERT INTO provider_payments (idempotency_key, amount)
		VALUES (?, ?) ON CONFLICT DO UPDATE SET amount = amount RETURNING 'pay_' || number`,
		key, amount).Scan(&ref)
	return ref, err
}

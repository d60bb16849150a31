-- +goose Up
CREATE TABLE charges (
    id       TEXT    PRIMARY KEY,
    account  TEXT    NOT NULL,
    amount   INTEGER NOT NULL,
    currency TEXT    NOT NULL,
    state    TEXT    NOT NULL DEFAULT 'pending',
    refunded INTEGER NOT NULL DEFAULT 0
) STRICT;

-- The records of the simulated payment provider.
CREATE TABLE provider_payments (
    number          INTEGER PRIMARY KEY,
    idempotency_key TEXT    NOT NULL UNIQUE,
    amount          INTEGER NOT NULL
) STRICT;

-- +goose Down
DROP TABLE provider_payments;
DROP TABLE charges;

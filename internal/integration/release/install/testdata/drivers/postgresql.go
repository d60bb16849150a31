package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

type transaction = pgx.Tx

func open(url string) (*pgxpool.Pool, error) { return pgxpool.New(context.Background(), url) }

func execute(ctx context.Context, tx transaction, statement string) error {
	_, err := tx.Exec(ctx, statement)
	return err
}

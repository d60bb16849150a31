package main

import (
	"context"
	"database/sql"

	_ "github.com/go-sql-driver/mysql"
)

type transaction = *sql.Tx

func open(url string) (*sql.DB, error) { return sql.Open("mysql", url) }

func execute(ctx context.Context, tx transaction, statement string) error {
	_, err := tx.ExecContext(ctx, statement)
	return err
}

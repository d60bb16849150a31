// Command keywriters has several producers enqueue events with keys, and prints their rate in
// transactions per second. No relay runs. It uses only what the last release has, so that it can be
// built there too.
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"golang.org/x/sync/errgroup"
)

var (
	address = flag.String("database", "", "the `URL` or DSN of a database")
	tables  = flag.Bool("tables", false, "only print the SQL that creates the tables on MySQL")
	onMySQL = flag.Bool("mysql", false, "the database is on MySQL or MariaDB")
	keys    = flag.Int64("keys", 1, "the number of keys, at most 65,536")
	ownTx   = flag.Bool("own-tx", false, "begin transactions with the driver instead of the store")
	window  = flag.Duration("window", 2*time.Second, "how long the load is measured")
)

// committer commits one event with a key.
type committer func(ctx context.Context, key uuid.UUID) error

func main() {
	flag.Parse()
	if *tables {
		fmt.Println(fixtures.Schema("mysql/payments"))
		return
	}

	ctx, open := context.Background(), openPostgres
	if *onMySQL {
		open = openMySQL
	}
	commit, err := open(ctx)
	if err == nil {
		_, err = produce(ctx, commit, *window/4) // opens the connections
	}
	if err != nil {
		log.Fatal(err)
	}

	rate, err := produce(ctx, commit, *window)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(rate)
}

// produce commits transactions for some time, and returns their rate.
func produce(ctx context.Context, commit committer, d time.Duration) (float64, error) {
	var count atomic.Int64
	var producers errgroup.Group
	began := time.Now()
	for range measure.Producers {
		producers.Go(func() (err error) {
			for err == nil && time.Since(began) < d {
				key := count.Add(1) % *keys
				err = commit(ctx, uuid.UUID{byte(key), byte(key >> 8), 1})
			}
			return err
		})
	}
	err := producers.Wait()
	return float64(count.Load()) / time.Since(began).Seconds(), err
}

// openPostgres creates the tables in an empty database.
func openPostgres(ctx context.Context) (committer, error) {
	config, err := pgxpool.ParseConfig(*address)
	if err != nil {
		return nil, err
	}
	config.MaxConns = 2 * measure.Producers
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}

	store := postgres.NewStore(pool)
	_, err = pool.Exec(ctx, fixtures.Schema("postgresql/payments"))
	return func(ctx context.Context, key uuid.UUID) error {
		enqueue := func(tx pgx.Tx) error {
			_, err := store.Enqueue(ctx, tx, postgres.ChargeCreatedV1{ChargeID: key})
			return err
		}
		if *ownTx {
			return pgx.BeginFunc(ctx, pool, enqueue)
		}
		return store.Transact(ctx, enqueue)
	}, err
}

// openMySQL expects the tables, because its pool cannot run a script.
func openMySQL(context.Context) (committer, error) {
	db, err := lab.OpenMySQL(*address)
	if err != nil {
		return nil, err
	}
	db.SetMaxIdleConns(2 * measure.Producers)

	store := mysql.NewStore(db)
	return func(ctx context.Context, key uuid.UUID) error {
		enqueue := func(tx *sql.Tx) error {
			_, err := store.Enqueue(ctx, tx, mysql.ChargeCreatedV1{ChargeID: key})
			return err
		}
		if !*ownTx {
			return store.Transact(ctx, enqueue)
		}
		tx, err := db.BeginTx(ctx, nil)
		if err == nil {
			err = enqueue(tx)
		}
		if err != nil {
			return err // which ends the program
		}
		return tx.Commit()
	}, nil
}

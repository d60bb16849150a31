// Command pgpath sends orders through the whole path on PostgreSQL, and prints the rate in events
// per second. It uses only what the last release has, so that it can be built there too.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"golang.org/x/sync/errgroup"
)

var (
	url   = flag.String("database", "", "the `URL` of an empty database")
	batch = flag.Int("batch", 1, "the consumer's batch size")
	count = flag.Int("events", 3_000, "the number of events")
	drain = flag.Bool("drain", false, "measure only the relay, as it drains a backlog")
)

const producers, connections, keys = 8, 32, 500

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	config, err := pgxpool.ParseConfig(*url)
	if err != nil {
		return err
	}
	config.MaxConns = connections
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	db, path := &lab.Database{Pool: pool, URL: *url}, &rival.Pipeline{Batch: *batch}
	if *drain {
		return drainBacklog(ctx, db)
	}
	if err := path.Prepare(ctx, db); err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var unhandled sync.WaitGroup
	unhandled.Add(*count)
	produce := func() {
		var group errgroup.Group
		group.SetLimit(producers)
		r, began := rand.New(rand.NewPCG(1, 0)), time.Now()
		for range *count {
			key := r.IntN(keys)
			o := rival.NewOrder(r, uuid.UUID{byte(key), byte(key >> 8), 1})
			o.CustomerID = uuid.New() // which makes the handler's row unique
			enqueue := func(tx pgx.Tx) error { return path.Enqueue(ctx, tx, o) }
			group.Go(func() error { return rival.Transact(ctx, db, path, enqueue) })
		}
		if err := group.Wait(); err != nil {
			log.Fatal(err)
		}
		unhandled.Wait()
		fmt.Println(float64(*count) / time.Since(began).Seconds())
		stop()
	}
	return path.Follow(ctx, db, func() { go produce() }, func(uuid.UUID) { unhandled.Done() })
}

// drainBacklog fills the outbox, and prints the rate at which a relay empties it.
func drainBacklog(ctx context.Context, db *lab.Database) error {
	var relay rival.Relay
	if err := relay.Prepare(ctx, db); err != nil {
		return err
	}
	if err := relay.Fill(ctx, db, rival.Uniform(*count).Orders()); err != nil {
		return err
	}
	if err := db.Analyse(ctx); err != nil {
		return err
	}

	took, err := relay.Drain(ctx, db, *count)
	if err == nil {
		fmt.Println(float64(*count) / took.Seconds())
	}
	return err
}

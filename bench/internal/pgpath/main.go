// Command pgpath sends orders through the whole path on PostgreSQL, and prints the rate in events
// per second. It uses only what the last release has, so that it can be built there too.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var (
	url    = flag.String("database", "", "the `URL` of an empty database")
	batch  = flag.Int("batch", 1, "the consumer's batch size")
	warmUp = flag.Duration("warm-up", time.Second, "how long the load runs before it is measured")
	window = flag.Duration("window", 2*time.Second, "how long the load is measured")
	drain  = flag.Int("drain", 0, "measure only the relay, as it drains this `number` of events")
	keys   = flag.Int("keys", 500, "the number of keys, at most 65,536")
	ownTx  = flag.Bool("own-tx", false, "begin transactions with pgx instead of Store.Transact")
)

const connections = 32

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
	if *drain > 0 {
		return drainBacklog(ctx, db)
	}
	if err := path.Prepare(ctx, db); err != nil {
		return err
	}
	if err := db.Warm(ctx); err != nil {
		return err
	}
	return runPath(ctx, db, path)
}

// runPath prints the rate of a steady load.
func runPath(ctx context.Context, db *lab.Database, path rival.Path) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var sources [measure.Producers]*rand.Rand
	for i := range sources {
		sources[i] = rand.New(rand.NewPCG(1, uint64(i)))
	}
	commit := func(ctx context.Context, producer int) error {
		key := sources[producer].IntN(*keys)
		o := rival.NewOrder(sources[producer], uuid.UUID{byte(key), byte(key >> 8), 1})
		enqueue := func(tx pgx.Tx) error { return path.Enqueue(ctx, tx, o) }
		if *ownTx {
			return pgx.BeginFunc(ctx, db, enqueue)
		}
		return rival.Transact(ctx, db, path, enqueue)
	}

	loop := measure.NewLoop(1)
	observe := func(context.Context) {
		time.Sleep(*warmUp)
		endWindow := loop.StartWindow()
		time.Sleep(*window)
		fmt.Println(endWindow().Rate())
	}
	produce := func() {
		if err := loop.Run(ctx, commit, observe); err != nil {
			log.Fatal(err)
		}
		stop()
	}
	return path.Follow(ctx, db, func() { go produce() }, func(uuid.UUID) { loop.Handled() })
}

// drainBacklog fills the outbox, and prints the rate at which a relay empties it.
func drainBacklog(ctx context.Context, db *lab.Database) error {
	relay := rival.Service{OwnTx: *ownTx}
	if err := relay.Prepare(ctx, db); err != nil {
		return err
	}
	fill := func(batch []rival.Order) error { return relay.Fill(ctx, db, batch) }
	if err := rival.InBatches(rival.Uniform(*drain).Orders(), fill); err != nil {
		return err
	}
	if err := db.Analyse(ctx); err != nil {
		return err
	}

	// The relay runs as in a service, until the publisher has counted every event.
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	publisher := &countdown{done: stop}
	publisher.left.Store(int64(*drain))
	running, err := relay.New(db, publisher)
	if err != nil {
		return err
	}

	began := time.Now()
	err = running.Run(ctx)
	if left := publisher.left.Load(); left != 0 {
		return errors.Join(err, fmt.Errorf("%d events were not published exactly once", left))
	}
	fmt.Println(float64(*drain) / time.Since(began).Seconds())
	return nil
}

// countdown is a publisher that calls done when it has received the last event.
type countdown struct {
	left atomic.Int64
	done func()
}

func (c *countdown) Publish(context.Context, *outbox.Message) error {
	if c.left.Add(-1) == 0 {
		c.done()
	}
	return nil
}

// Service is written against the API of commit 8041fb7b; only AdaptWitness was added. It drains the
// outbox into a consumer and prints each effect.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/skew/generated0/prefixed/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

type witness struct{}

func (witness) HandleThingHappenedV1(
	ctx context.Context, _ pgx.Tx, e events.ThingHappenedV1, emit events.WitnessEmitter,
) error {
	m, _ := inbox.MessageFrom(ctx)
	fmt.Println(m.Key, e.N)
	_, err := emit.StrayHappenedV1(ctx, events.StrayHappenedV1{})
	return err
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	pool := must(pgxpool.New(ctx, os.Args[1]))
	store := events.NewStore(pool)
	go outbox.Announce(ctx, store)

	var operator outbox.DeadLetters = store
	for _, dead := range must(operator.ListDead(ctx, 10)) {
		if dead.Key == "unwanted" {
			must(operator.Discard(ctx, dead.ID))
		}
		must(operator.Replay(ctx, dead.ID))
	}
	must(0, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		event := func(n int64) events.ThingHappenedV1 {
			return events.ThingHappenedV1{Entity: "retrying", N: n}
		}
		var batch pgx.Batch
		must(events.EnqueueThingHappenedV1(ctx, tx, event(2)))
		must(events.Enqueue(ctx, tx, []outbox.Event{event(3)}...))
		must(events.QueueThingHappenedV1(ctx, &batch, event(4)))
		return tx.SendBatch(ctx, &batch).Close()
	}))

	var broker outboxtest.RecordingPublisher
	config := outbox.Config{BackoffMin: time.Second, BackoffMax: time.Millisecond}
	if _, err := outbox.NewRelay(store, &broker, config); err == nil {
		panic("BackoffMin and BackoffMax are ignored")
	}
	config.BackoffMax = time.Minute
	go must(outbox.NewRelay(store, &broker, config)).Run(ctx)
	consumer := events.NewWitness(store, events.AdaptWitness(witness{}))
	for _, m := range must(broker.Wait(ctx, 8)) {
		if must(consumer.Handle(ctx, &m)) == inbox.Repeated {
			fmt.Println(m.Key, "duplicate")
		}
	}
	must(broker.Wait(ctx, 8+7)) // Each effect emits an event.
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

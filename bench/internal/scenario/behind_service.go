package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	failingKey = "failing"
	// otherKeys is how many keys probe the service. They are enough to reach every shard.
	otherKeys = 100
)

// behindTimes is what measureBehind finds. The times are in seconds.
type behindTimes struct {
	// These last until an event of each other key has been handled.
	arriving, waiting, draining float64
	// resuming lasts from the replay until the first message behind the failure has been handled.
	resuming float64
	rate     float64 // of the failing key's events after that, per second
}

// heldService is a service whose consumer refuses the first event of failingKey until it is
// repaired.
type heldService struct {
	db     *lab.Database
	store  *events.Store
	config service.Config

	isRepaired     atomic.Bool
	behind, others atomic.Int64 // the handled events after the failure, and those of other keys
}

func (s *heldService) HandleThingHappenedV1(
	ctx context.Context, tx events.WitnessTx, e events.ThingHappenedV1,
) error {
	if e.Entity == failingKey && e.N == 0 && !s.isRepaired.Load() {
		return outbox.Permanent(errors.New("the handler has a bug"))
	}
	_, err := tx.Exec(ctx, "INSERT INTO effect (key, n) VALUES ($1, $2)", e.Entity, e.N)
	if e.Entity == failingKey {
		s.behind.Store(e.N)
	} else if err == nil {
		s.others.Add(1)
	}
	return err
}

// measureBehind runs a service on a new database, with some messages behind one failure. The
// consumer has received them all once its tables have the given number of stored messages.
func measureBehind(
	ctx context.Context, l *lab.Lab, over transport.Transport, messages, stored int,
) (times behindTimes, err error) {
	db, err := l.Database(ctx, 18)
	if err != nil {
		return times, err
	}
	defer db.Drop()
	s, err := newHeldService(ctx, db, over)
	if err != nil {
		return times, err
	}
	if err := s.enqueueBacklog(ctx, messages); err != nil {
		return times, err
	}

	running, ctx := errgroup.WithContext(ctx)
	serving, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() error { return service.Run(serving, s.config) })
	running.Go(func() error {
		defer stop()
		if err := s.timeWaiting(ctx, &times, stored); err != nil {
			return err
		}
		return s.timeReplay(ctx, &times, messages)
	})
	err = running.Wait()
	return times, err
}

func newHeldService(
	ctx context.Context, db *lab.Database, over transport.Transport,
) (*heldService, error) {
	s := &heldService{db: db, store: events.NewStore(db.Pool)}
	witness := events.NewWitness(s.store, s)
	config := witness.Config()
	config.OnFailure = inbox.PolicyHold // the fixture's catalogue would let the key continue

	handlers := events.Handlers{Witness: s}.Bind(s.store)
	handlers.Consumers = nil
	handlers.AddConsumer("witness", "Witness", true, witness.Configure(config))
	s.config = service.Config{
		Store: s.store, Transport: over, Handlers: handlers, Logger: slog.New(slog.DiscardHandler),
	}

	const effects = "; CREATE TABLE effect (seq bigserial, key text, n bigint)"
	_, err := db.Exec(ctx, fixtures.Schema("postgresql/plain")+effects)
	return s, err
}

// enqueueBacklog enqueues the event that fails, and the messages behind it.
func (s *heldService) enqueueBacklog(ctx context.Context, messages int) error {
	all := make([]events.Event, 1+messages)
	for n := range all {
		all[n] = events.ThingHappenedV1{Entity: failingKey, N: int64(n)}
	}
	for some := range slices.Chunk(all, 1000) {
		if err := s.enqueue(ctx, some); err != nil {
			return err
		}
	}
	return s.db.Analyse(ctx)
}

func (s *heldService) enqueue(ctx context.Context, all []events.Event) error {
	return s.store.Atomically(ctx, func(ctx context.Context, tx pgx.Tx) error {
		_, err := s.store.Enqueue(ctx, tx, all...)
		return err
	})
}

// timeOtherKeys enqueues an event for each other key, and returns the seconds until all have been
// handled.
func (s *heldService) timeOtherKeys(ctx context.Context) (float64, error) {
	all := make([]events.Event, otherKeys)
	for n := range all {
		all[n] = events.ThingHappenedV1{Entity: fmt.Sprint("other ", n)}
	}

	began, want := time.Now(), s.others.Load()+otherKeys
	if err := s.enqueue(ctx, all); err != nil {
		return 0, err
	}
	err := awaitCount(ctx, "the other keys", &s.others, want)
	return time.Since(began).Seconds(), err
}

func awaitCount(ctx context.Context, goal string, count *atomic.Int64, want int64) error {
	return until(ctx, 5*time.Millisecond, goal,
		func() (bool, error) { return count.Load() >= want, nil })
}

// inTenths waits for each tenth of a total in turn, so that each has the time limit of a drain.
func inTenths(total int, await func(int) error) (err error) {
	for tenths := 1; tenths <= 10 && err == nil; tenths++ {
		err = await(total * tenths / 10)
	}
	return err
}

// timeWaiting probes a service that has just started, and again once the backlog waits.
func (s *heldService) timeWaiting(ctx context.Context, times *behindTimes, stored int) (err error) {
	if times.arriving, err = s.timeOtherKeys(ctx); err != nil {
		return err
	}
	err = inTenths(stored, func(n int) error { return s.awaitRows(ctx, "inbox_dead", n) })
	if err != nil {
		return err
	}
	times.waiting, err = s.timeOtherKeys(ctx)
	return err
}

func (s *heldService) awaitRows(ctx context.Context, rows string, want int) error {
	return until(ctx, time.Second, "the rows of "+rows, func() (bool, error) {
		var n int
		err := s.db.QueryRow(ctx, "SELECT count(*) FROM "+rows).Scan(&n)
		return n >= want, err
	})
}

// timeReplay repairs the handler, replays the failed message, and follows the key to its end.
func (s *heldService) timeReplay(ctx context.Context, times *behindTimes, messages int) error {
	s.isRepaired.Store(true)
	began := time.Now()
	if err := s.replay(ctx); err != nil {
		return err
	}
	err := awaitCount(ctx, "the key to continue", &s.behind, 1)
	if err != nil {
		return err
	}

	times.resuming, began = time.Since(began).Seconds(), time.Now()
	if times.draining, err = s.timeOtherKeys(ctx); err != nil {
		return err
	}
	err = inTenths(messages,
		func(n int) error { return awaitCount(ctx, "the backlog", &s.behind, int64(n)) })
	if err != nil {
		return err
	}
	times.rate = float64(messages) / time.Since(began).Seconds()
	return s.checkOrder(ctx, 1+messages)
}

func (s *heldService) replay(ctx context.Context) error {
	var failure strings.Builder
	commands := operate.Config{Service: service.Config{Store: s.store, Handlers: s.config.Handlers}}
	code := operate.Run(ctx, commands, operate.Process{
		Args:   strings.Fields("inbox replay --all --write --reason repaired"),
		Stdout: io.Discard, Stderr: &failure, User: "bench",
	})
	if code != operate.ExitOK {
		return fmt.Errorf("bench: inbox replay: %s", &failure)
	}
	return nil
}

// checkOrder returns an error unless each event of the failing key has had one effect, in order.
func (s *heldService) checkOrder(ctx context.Context, want int) error {
	const effects = "effect WHERE key = '" + failingKey + "'"
	if err := s.awaitRows(ctx, effects, want); err != nil {
		return err
	}

	var misplaced int
	err := s.db.QueryRow(ctx, `SELECT count(*) FROM (
		SELECT n, row_number() OVER (ORDER BY seq) - 1 AS place FROM `+effects+`
	) AS e WHERE n <> place`).Scan(&misplaced)
	if err == nil && misplaced > 0 {
		err = fmt.Errorf("bench: %d of %d effects are out of order", misplaced, want)
	}
	return err
}

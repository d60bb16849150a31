package scenario

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/bench"
	"github.com/outboxgen/outboxgen/bench/internal/child"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/natsenv"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

const (
	handoverKeys = 50
	handoverRate = 200 // events per second
	// handoverStep is the time from starting a replica to stopping the oldest, and from then to the
	// next start.
	handoverStep = 1250 * time.Millisecond
)

// handover replaces the two processes of an ordered NATS consumer under load, starting each new one
// before it stops an old one. The delay runs from an event's scheduled enqueue to its handler.
func handover(ctx context.Context, l *lab.Lab) (result report.Result, err error) {
	db, err := l.Database(ctx, 8)
	if err != nil {
		return result, err
	}
	defer db.Drop()
	if _, err := db.Exec(ctx, bench.Migration+"\n"+child.EffectsTable); err != nil {
		return result, err
	}
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	nc, err := nats.Connect(server.URL())
	if err != nil {
		return result, err
	}
	defer nc.Close()
	d := &deployment{db: db, store: events.NewStore(db.Pool), broker: server.URL()}
	relay, err := d.newRelay(ctx, nc)
	if err != nil {
		return result, err
	}
	deploys := lab.Pick(l, 24, 6)
	n := int(2 * handoverStep.Seconds() * handoverRate * float64(deploys))
	if err := d.run(ctx, relay, deploys, n); err != nil {
		return result, err
	}
	return d.result(ctx, deploys, n)
}

// deployment is a producer and a relay in this process, and consumers in processes of their own.
type deployment struct {
	db       *lab.Database
	store    *events.Store
	broker   string
	replicas []func() error // stop functions, oldest first
}

func (d *deployment) newRelay(ctx context.Context, nc *nats.Conn) (*outbox.Relay, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	_, err = outboxnats.EnsureStream(ctx, js,
		jetstream.StreamConfig{Name: child.Stream, Subjects: []string{"shop.>"}})
	if err != nil {
		return nil, err
	}
	publisher, err := outboxnats.NewPublisher(js, outboxnats.PublisherConfig{})
	if err != nil {
		return nil, err
	}
	return outbox.NewRelay(d.store, publisher, outbox.Config{})
}

func (d *deployment) run(ctx context.Context, relay *outbox.Relay, deploys, n int) (err error) {
	var background sync.WaitGroup
	var relayErr, loadErr error
	ctx, cancel := context.WithTimeout(ctx, drainLimit)
	defer func() {
		for len(d.replicas) > 0 {
			err = errors.Join(err, d.stopOldest())
		}
		cancel()
		background.Wait()
		err = errors.Join(err, relayErr, loadErr)
	}()
	background.Go(func() { relayErr = relay.Run(ctx) })
	if err := errors.Join(d.start(ctx), d.start(ctx)); err != nil {
		return err
	}
	background.Go(func() { loadErr = d.produce(ctx, n) })
	for range deploys {
		if err := d.start(ctx); err != nil {
			return err
		}
		time.Sleep(handoverStep)
		next := time.After(handoverStep)
		if err := d.stopOldest(); err != nil {
			return err
		}
		<-next
	}
	for applied := 0; applied < n && err == nil; time.Sleep(100 * time.Millisecond) {
		err = d.db.QueryRow(ctx, "SELECT count(DISTINCT number) FROM effects").Scan(&applied)
	}
	return err
}

func (d *deployment) start(ctx context.Context) error {
	stop, err := child.StartConsumer(ctx, d.db.URL, d.broker)
	if err == nil {
		d.replicas = append(d.replicas, stop)
	}
	return err
}

func (d *deployment) stopOldest() error {
	stop := d.replicas[0]
	d.replicas = d.replicas[1:]
	return stop()
}

// produce enqueues numbered events in pairs with the same key, which are the easiest to reorder.
// Each transaction takes all events that are due, so slow commits do not lower the rate.
func (d *deployment) produce(ctx context.Context, n int) error {
	began := time.Now()
	due := func(i int) time.Time {
		return began.Add(time.Duration(i-i%2) * time.Second / handoverRate)
	}
	for i := 0; i < n; {
		time.Sleep(time.Until(due(i)))
		var batch []events.Event
		for ; i < n && time.Since(due(i)) >= 0; i++ {
			batch = append(batch, events.OrderPlacedV1{
				OrderID: uuid.UUID{1, byte(i / 2 % handoverKeys)}, CustomerID: uuid.New(),
				Total: events.Money{Amount: int64(i), Currency: "EUR"}, PlacedAt: due(i),
			})
		}
		err := pgx.BeginFunc(ctx, d.db, func(tx pgx.Tx) error {
			_, err := d.store.Enqueue(ctx, tx, batch...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) result(ctx context.Context, deploys, n int) (report.Result, error) {
	var wrong, processes int
	var delays []time.Duration
	err := d.db.QueryRow(ctx, `
		SELECT count(*) FILTER (WHERE number <= newest), count(DISTINCT pid), array_agg(delay)
		FROM (SELECT *, max(number) OVER (PARTITION BY key ORDER BY applied
			ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS newest FROM effects) e`,
	).Scan(&wrong, &processes, &delays)
	if err != nil {
		return report.Result{}, err
	}
	ms := func(p float64) float64 { return measure.Milliseconds(measure.Percentile(delays, p)) }
	what := fmt.Sprintf("replace a NATS consumer replica %d times at %d events/s: ",
		deploys, handoverRate)
	return report.Result{Claims: []report.Claim{{
		What: what + "out of order or applied twice", Values: measure.Series{float64(wrong)},
		Unit: "events", Bound: report.AtMost(0),
		Detail: fmt.Sprintf("%d events, applied by %d processes", n, processes),
	}, {
		What: what + "p99 delay", Values: measure.Series{ms(0.99)},
		Unit: "ms", Bound: report.AtMost(2000),
		Detail: fmt.Sprintf("median %.0f ms, longest %.0f ms", ms(0.5), ms(1)),
	}}}, nil
}

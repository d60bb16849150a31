// Package host runs a service on many PostgreSQL stores, with default settings and Prometheus
// metrics, and counts its connections, statements and events.
package host

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	payments "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	plain "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	outboxprom "github.com/outboxgen/outboxgen/runtime/observe/prometheus"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
)

// Fixture names the catalogue of a service, for fixtures.Schema.
type Fixture string

const (
	// Payments runs a relay, a consumer and a queue.
	Payments Fixture = "postgresql/payments"
	// Orders runs only a relay.
	Orders Fixture = "postgresql/plain"
)

// Config describes a service.
type Config struct {
	Fixture Fixture
	Stores  []stores.Location // sorted by name
	NATS    string            // the server's URL
	// Published, if set, is called concurrently for each event that the broker has accepted.
	Published func(*outbox.Message) `json:"-"`
	Handle    Handler               `json:"-"` // may be nil
}

// Handler does the work of the consumer of Payments.
type Handler func(ctx context.Context, tx pgx.Tx, store, key string) error

// Stats are a service's counts since it started.
type Stats struct {
	Idle              int   // stores
	Connections, Peak int64 // open now, and the most that were open at once
	Statements        int64
	// Upkeep is the statements on the pools of all stores but the first, which also keeps the
	// records of the process. Without work, these are the statements of checks and visits.
	Upkeep  int64
	Settled int64 // events recorded as published
}

// Service is a running service.
type Service struct {
	*service.Service
	config        Config
	traffic       traffic
	idle, settled atomic.Int64
	exporter      metrics.Observer
}

// Run runs a service while f does. If the service fails, f's context ends.
func Run(ctx context.Context, c Config, f func(context.Context, *Service) error) error {
	broker, disconnect, err := connect(c)
	if err != nil {
		return err
	}
	defer disconnect()
	s := &Service{config: c, exporter: outboxprom.New()}
	list := func(context.Context) ([]stores.Location, error) { return c.Stores, nil }
	s.Service, err = service.New(service.Config{
		Stores:   &stores.Config{List: list, Open: s.open},
		Handlers: c.Fixture.bind(nil, handlers{}).Handlers, Transport: broker, Metrics: s,
		Logger: slog.New(slog.NewTextHandler(os.Stderr,
			&slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	var failure error
	running.Go(func() { failure = s.Run(ctx); stop() })
	err = f(ctx, s)
	stop()
	running.Wait()
	return errors.Join(failure, err)
}

func (s *Service) open(_ context.Context, db *stores.Database) (stores.Opened, error) {
	pool, err := outboxpostgres.Pool(db, func(c *pgxpool.Config) {
		s.traffic.watch(c, db.Name != s.config.Stores[0].Name)
	})
	if err != nil {
		return stores.Opened{}, err
	}
	return s.config.Fixture.bind(pool, handlers{store: db.Name, handle: s.config.Handle}), nil
}

// bind returns the store and handlers on a pool, or on an empty store if pool is nil.
func (f Fixture) bind(pool *pgxpool.Pool, h handlers) stores.Opened {
	if f == Orders {
		store := new(plain.Store)
		if pool != nil {
			store = plain.NewStore(pool)
		}
		handlers := plain.Handlers{Elsewhere: []string{"Witness", "Stock", "Tally"}}
		return stores.Opened{Store: store, Handlers: handlers.Bind(store)}
	}
	store := new(payments.Store)
	if pool != nil {
		store = payments.NewStore(pool)
	}
	return stores.Opened{Store: store, Handlers: payments.Handlers{
		Capturer: h, Chores: h, Elsewhere: []string{"Billing", "Mail", "API"},
	}.Bind(store)}
}

// handlers is the consumer and the worker of Payments. Its queue gets no jobs.
type handlers struct {
	payments.ChoresWorker
	store  string
	handle Handler
}

func (h handlers) HandleChargeCreatedV1(
	ctx context.Context, tx payments.CapturerTx, e payments.ChargeCreatedV1,
) error {
	if h.handle == nil {
		return nil
	}
	return h.handle(ctx, tx.Tx, h.store, e.EventKey())
}

// Observe implements metrics.Observer.
func (s *Service) Observe(m metrics.Measurement) {
	s.exporter.Observe(m)
	switch {
	case m.Metric == metric.Published:
		s.settled.Add(int64(m.Value))
	case m.Metric == metric.Stores && m.LabelValues[0] == "idle":
		s.idle.Store(int64(m.Value))
	}
}

// Stats returns the current counts.
func (s *Service) Stats() Stats {
	t := &s.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	return Stats{
		Idle: int(s.idle.Load()), Connections: t.open, Peak: t.peak,
		Statements: t.statements.Load(), Upkeep: t.upkeep.Load(), Settled: s.settled.Load(),
	}
}

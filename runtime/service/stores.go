package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// UseStore calls f with one of Config.Stores, as stores.Config.Open returned it. The store stays
// open until f returns, and f's context ends if the store fails. UseStore returns an error without
// calling f if the name is unknown or the store is unavailable. It needs a running service.
func (s *Service) UseStore(
	ctx context.Context, name string, f func(context.Context, Store) error,
) error {
	if s.stores == nil {
		return errors.New("service: UseStore needs Config.Stores")
	}
	st, err := s.stores.Find(ctx, name, true)
	if err != nil {
		return fmt.Errorf("service: %w", err)
	}
	ctx, done, err := st.Use(ctx)
	if err != nil {
		return fmt.Errorf("service: %w", err)
	}
	defer done()
	return f(ctx, st.Handle.Opened.Store)
}

// useStores prepares a service with Config.Stores, whose consumers become routers.
func (s *Service) useStores() error {
	c := s.config
	config, err := multistore.WithDefaults(*c.Stores)
	switch {
	case err != nil:
		return err
	case c.Store != nil, c.RelayStore != nil, c.CheckMigrations != nil:
		return errors.New("service: Config.Stores replaces Store, RelayStore and " +
			"CheckMigrations; remove them")
	case slices.ContainsFunc(c.Relay.Types, func(t outbox.PayloadType) bool { return t.Captured }):
		return errors.New("service: Config.Stores does not support relay.mode: debezium; " +
			"run a service for each database")
	}
	s.stores = multistore.New(multistore.Config{
		Config: config, Logger: c.Logger, Check: s.checkHandlers, Measure: s.measurerOf,
		Forward:    !s.runs("relay") || !s.runsAllQueues(), // or it wakes itself
		JobWorkers: s.jobWorkers(),

		DirectConnection: c.Relay.DirectConnection || c.Jobs.DirectConnection,
	})
	for i, consumer := range s.topology.Consumers {
		if consumer.Handler == nil {
			continue
		}
		model, ok := consumer.Handler.(multistore.Consumer)
		if !ok {
			return notAnInbox(consumer.Name)
		}
		s.topology.Consumers[i].Handler = s.stores.Router(model)
	}
	return nil
}

func (s *Service) jobWorkers() (n int) {
	if !s.runs("work") {
		return 0
	}
	queues, _ := s.selectedQueues(s.config.Handlers) // the role reports an error
	for _, q := range queues {
		n += cmp.Or(q.Workers, 8) // as in package jobs
	}
	return n
}

func (s *Service) runsAllQueues() bool {
	c := s.config
	return len(c.Handlers.Queues) == 0 ||
		s.runs("work") && len(c.Queues) == 0 && len(c.handledQueues()) == len(c.Handlers.Queues)
}

func notAnInbox(consumer string) error {
	return fmt.Errorf("service: with Config.Stores, the Inbox of consumer %s must be the "+
		"generated one, or embed it", consumer)
}

// checkHandlers returns an error unless a store has all the handlers of Config.Handlers.
func (s *Service) checkHandlers(h *multistore.Handle) error {
	lacks := func(handler string) error {
		return fmt.Errorf("its Handlers lack %s; bind the same ones as in service.Config.Handlers",
			handler)
	}
	if h.Handlers.Service != s.config.Handlers.Service {
		return lacks("the catalogue of " + s.config.Handlers.Service)
	}
	for _, name := range s.config.handledConsumers() {
		c := h.Handlers.Consumer(name)
		if c == nil || !c.Handled {
			return lacks("consumer " + name)
		} else if _, ok := c.Inbox.(multistore.Consumer); !ok {
			return notAnInbox(name)
		}
	}
	for _, name := range s.config.handledQueues() {
		if q := h.Handlers.Queue(name); q == nil || !q.Handled {
			return lacks("queue " + name)
		}
	}
	if e := h.Handlers.Endpoints; s.runs("serve") && (e == nil || !e.Handled) {
		return lacks("the API")
	}
	return h.Handlers.Check()
}

// openStores waits for the list of stores, and keeps them open until stop is called.
func (s *Service) openStores(ctx context.Context) (stop func(), _ error) {
	defer s.config.Health.Starting("opening the stores")()
	temporary := func(err error) bool { return !errors.Is(err, multistore.ErrInvalidList) }
	err := s.waitFor(ctx, "the list of stores", temporary, func(ctx context.Context) (err error) {
		stop, err = s.stores.Start(ctx, s.ofStores)
		return err
	})
	if err != nil {
		return func() {}, err
	}
	return stop, nil
}

func (s *Service) measurerOf(
	ctx context.Context, st *multistore.Store,
) func(context.Context) error {
	if s.exporter == nil {
		return nil
	}
	m := s.newMonitor(ctx, parts.Of(st.Handle.Opened.Store), st.Observer())
	m.measured = &st.Monitored
	m.isHome = func() bool { home, _ := s.stores.Home(); return home == st }
	return func(ctx context.Context) error {
		err := m.measure(ctx)
		s.noteLogin(login{byDatabase, "gauges of " + st.Name}, err)
		return err
	}
}

// measureStores sets the gauges that describe the process. Each store sets the others.
func (s *Service) measureStores(context.Context) error {
	up := oneIf(s.stores.Usable())
	if s.ofStores.Observe(metric.MonitorUp.With(up)); s.relaying.Load() {
		s.ofStores.Observe(metric.RelayUp.With(up))
	}
	return nil
}

// anyStore passes the readiness probe while any store takes work.
type anyStore struct {
	eventstore.Operator // nil, since the probe calls only Inspect
	set                 *multistore.Set
}

func (a anyStore) Inspect(
	context.Context, eventstore.InspectParams,
) (eventstore.InspectResult, error) {
	return eventstore.InspectResult{}, a.check()
}

func (a anyStore) check() error {
	if !a.set.Usable() {
		return multistore.ErrNoneReady
	}
	return nil
}

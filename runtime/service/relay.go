package service

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

func (s *Service) relayRole() (role, error) {
	if s.config.Transport == nil {
		return nil, errors.New("relay: this program has no broker; set service.Config.Transport")
	}
	return s.relay, nil
}

// relay opens each link's publisher, and runs the relay as soon as it has one. The role has started
// once it has them all.
func (s *Service) relay(ctx context.Context, started func()) error {
	started = afterCalls(len(s.links)+1, started)
	publishers := newPublishers(s.links)

	tasks := []func(context.Context) error{func(ctx context.Context) error {
		if !publishers.await(ctx) {
			return nil
		}
		return s.runRelay(ctx, publishers.join(s.config.Transport), started)
	}}
	for i, l := range s.links {
		tasks = append(tasks, func(ctx context.Context) error {
			publisher, err := s.openPublisher(ctx, l)
			if err != nil {
				return unlessStopped(ctx, err)
			}
			publishers.set(i, publisher)
			started()
			<-ctx.Done()
			return nil
		})
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return runTogether(ctx, stop, tasks)
}

func (s *Service) openPublisher(ctx context.Context, l *link) (p outbox.Publisher, err error) {
	if err := l.awaitTopology(ctx); err != nil {
		return nil, err
	}
	err = s.keepTrying(ctx, l, func() error {
		return s.connect(ctx, l, func(ctx context.Context) (err error) {
			p, err = l.transport.Publisher(ctx, l.topology)
			return err
		})
	})
	return p, err
}

func (s *Service) runRelay(ctx context.Context, publisher outbox.Publisher, started func()) error {
	c := s.config
	if c.Relay.PauseMaintenance {
		s.log().WarnContext(ctx, "maintenance is paused, so this relay deletes no expired rows")
	}
	if s.stores != nil {
		return s.relayStores(ctx, publisher, started)
	}
	if s.reporter != nil {
		c.Relay.Observer = joinObservers(c.Relay.Observer, s.reporter)
	}
	relay, err := outbox.NewRelay(c.RelayStore, publisher, c.Relay)
	if err != nil {
		return err
	}
	if from, to := parts.Of(c.Store).Doorbell, parts.Of(c.RelayStore).Doorbell; from != to {
		s.background.Go(func() { forwardRings(ctx, from, to) })
	}
	if store := declared.Reconciler(parts.Of(c.Store)); store != nil &&
		s.config.Relay.Observer != nil {
		config := reconcile.Config{Observer: c.Relay.Observer, Logger: c.Relay.Logger}
		s.background.Go(func() { reconcile.Monitor(ctx, store, config) })
	}
	s.relaying.Store(true)
	started()
	return relay.Run(ctx)
}

// forwardRings lets enqueues on one store wake a relay that uses another. Wrapping the store
// instead would hide its optional interfaces.
func forwardRings(ctx context.Context, from, to *doorbell.Bell) {
	box := doorbell.NewMailbox()
	defer from.Subscribe(box)()
	for {
		select {
		case <-ctx.Done():
			return
		case <-box.C:
			to.Ring(box.Take())
		}
	}
}

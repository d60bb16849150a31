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

func (s *Service) relay(ctx context.Context, started func()) error {
	if err := s.waitForBroker(); err != nil {
		return unlessStopped(ctx, err)
	}
	c := s.config
	var publisher outbox.Publisher
	err := s.connect(ctx, func(ctx context.Context) (err error) {
		publisher, err = c.Transport.Publisher(ctx, s.topology)
		return err
	})
	if err != nil {
		return unlessStopped(ctx, err)
	}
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

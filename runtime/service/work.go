package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (c Config) handledQueues() (names []string) {
	for _, q := range c.Handlers.Queues {
		if q.Handled {
			names = append(names, q.Name)
		}
	}
	return names
}

func (s *Service) workRole() (role, error) {
	if s.stores != nil {
		return s.workStoresRole()
	}
	store := parts.Of(s.config.Store)
	if store.Jobs == nil {
		return nil, errors.New("work: the service has no jobs")
	}
	queues, err := s.selectedQueues(s.config.Handlers)
	return func(ctx context.Context, started func()) error {
		runner, err := jobs.NewRunner(store, s.config.Jobs, queues...)
		if err == nil && s.config.Relay.WaitForSchema {
			err = s.waitFor(ctx, "the job tables", func(err error) bool {
				return !errors.Is(err, outbox.ErrUnusable) ||
					errors.Is(err, outbox.ErrMigrationMissing)
			}, within(databaseTimeout, store.Jobs.Check))
		}
		if err != nil {
			return unlessStopped(ctx, err)
		}
		started()
		return runner.Run(ctx)
	}, err
}

func (s *Service) selectedQueues(handlers binding.Set) (queues []jobs.Queue, _ error) {
	all := s.config.handledQueues()
	if len(all) == 0 {
		return nil, errors.New("work: this program runs no jobs; " +
			"set a queue in the generated Handlers")
	}
	names, err := choose(s.config.Queues, all)
	if err != nil {
		return nil, fmt.Errorf("work: unknown name %w", err)
	}
	for _, b := range handlers.Queues {
		q, ok := b.Jobs.(jobs.Queue)
		if !ok {
			return nil, fmt.Errorf("work: queue %s is a %T, not a jobs.Queue", b.Name, b.Jobs)
		}
		if q.Workers = cmp.Or(s.config.Workers, q.Workers); slices.Contains(names, b.Name) {
			queues = append(queues, q)
		}
	}
	return queues, nil
}

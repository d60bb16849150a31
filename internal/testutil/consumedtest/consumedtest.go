// Package consumedtest stands in for the service around a subscriber: it keeps the consumer's
// positions, and collects the losses that the subscriber reports.
package consumedtest

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// Service has the positions of one consumer. The zero value is ready to use.
type Service struct {
	mu        sync.Mutex
	positions map[string]consumed.Position
	losses    []string
	isFrozen  bool
}

// Around returns a subscriber's Run as the service would call it. Positions are saved only when
// the subscriber releases them, so that tests need not allow for the time of a save.
func (s *Service) Around(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		e := env.From(ctx)
		isDenial := func(error) bool { return false }
		e.Positions = consumed.NewKeeper(s, "stock", slog.Default(), isDenial)
		e.OnLoss = func(_, cause string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.losses = append(s.losses, cause)
		}
		return run(env.With(ctx, e))
	}
}

// Losses returns the causes of the losses that have been reported.
func (s *Service) Losses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.losses)
}

// Freeze makes the service drop all further positions, as if its replicas were killed.
func (s *Service) Freeze() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isFrozen = true
}

// ReadPositions implements consumed.Store.
func (s *Service) ReadPositions(context.Context, string) (map[string]consumed.Position, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.positions), nil
}

// SavePosition implements consumed.Store.
func (s *Service) SavePosition(_ context.Context, _, source string, p consumed.Position) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.positions == nil {
		s.positions = map[string]consumed.Position{}
	}
	if !s.isFrozen {
		s.positions[source] = p
	}
	return nil
}

package outboxtest

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The settings of the conformance suites.
//
// Deprecated: Use the constants of package conformance.
const (
	Shards = 16
	Topic  = "things.happened"
)

// ListDead returns up to limit dead letters.
//
// Deprecated: Use ListDeadLetters.
func (s *MemStore) ListDead(ctx context.Context, limit int) ([]storage.DeadLetter, error) {
	r, err := s.ListDeadLetters(ctx, storage.ListDeadLettersParams{Limit: limit})
	return r.DeadLetters, err
}

// Replay enqueues dead letters again and returns how many it found.
//
// Deprecated: Use ReplayDeadLetters.
func (s *MemStore) Replay(ctx context.Context, ids ...outbox.ID) (int, error) {
	r, err := s.ReplayDeadLetters(ctx, storage.ReplayDeadLettersParams{IDs: ids})
	return r.Replayed, err
}

// Discard deletes dead letters and returns how many it found.
//
// Deprecated: Use DiscardDeadLetters.
func (s *MemStore) Discard(ctx context.Context, ids ...outbox.ID) (int, error) {
	r, err := s.DiscardDeadLetters(ctx, storage.DiscardDeadLettersParams{IDs: ids})
	return r.Discarded, err
}

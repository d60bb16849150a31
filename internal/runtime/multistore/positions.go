package multistore

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
)

var _ consumed.Store = (*Set)(nil)

// ReadPositions implements consumed.Store on the first store.
func (s *Set) ReadPositions(
	ctx context.Context, consumer string,
) (positions map[string]consumed.Position, _ error) {
	err := s.withPositions(ctx, func(ctx context.Context, store consumed.Store) (err error) {
		positions, err = store.ReadPositions(ctx, consumer)
		return err
	})
	return positions, err
}

// SavePosition implements consumed.Store on the first store.
func (s *Set) SavePosition(
	ctx context.Context, consumer, source string, p consumed.Position,
) error {
	return s.withPositions(ctx, func(ctx context.Context, store consumed.Store) error {
		return store.SavePosition(ctx, consumer, source, p)
	})
}

// withPositions calls f with the first store of the list. No other store stands in for it, because
// the positions that it kept during one outage would suggest a loss during the next.
func (s *Set) withPositions(
	ctx context.Context, f func(context.Context, consumed.Store) error,
) error {
	all := s.All()
	if len(all) == 0 {
		return ErrNoneReady
	}
	st := all[0]
	ctx, done, err := st.use(ctx) // which, unlike Use, admits a consumer that has just been paused
	if err != nil {
		return err
	}
	defer done()
	if store := st.Handle.Store.Consumed; store != nil {
		return f(ctx, store)
	}
	return nil
}

package multistore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Member describes the consumer to the webhook and local transports.
func (r *Router) Member() any {
	m := r.model.Member().(presence.Member)
	m.Store, m.Stores = nil, rosterStores{r}
	return m
}

// rosterStores implements presence.Stores with one consumer's inboxes.
type rosterStores struct{ router *Router }

func (s rosterStores) Current(ctx context.Context) presence.Store {
	if st := storeOf(ctx); st != nil && st.set == s.router.set {
		return rosterStore{s.router, st}
	}
	return nil
}

func (s rosterStores) Home() (presence.Store, error) {
	st, err := s.router.set.Home()
	return rosterStore{s.router, st}, err
}

func (s rosterStores) Available() (all []presence.Store) {
	early := time.Since(s.router.set.started) < startTimeout
	for _, st := range s.router.set.All() {
		st.mu.Lock()
		if st.state == Ready || st.state == Starting && (st.answers || early) {
			all = append(all, rosterStore{s.router, st})
		}
		st.mu.Unlock()
	}
	return all
}

func (s rosterStores) Visit(ctx context.Context, f func(context.Context, presence.Store) error) {
	s.router.set.Perform(ctx, Role{
		Kind: Inbox, Urgent: true,
		Visit: func(ctx context.Context, st *Store) (time.Time, error) {
			return time.Time{}, f(ctx, rosterStore{s.router, st})
		},
	})
}

func (s rosterStores) Revisit() {
	for _, st := range s.router.set.All() {
		st.mu.Lock()
		st.polled = true
		st.mu.Unlock()
		waits.Signal(st.maintenance)
	}
}

// rosterStore implements presence.Store.
type rosterStore struct {
	router *Router
	store  *Store
}

func (s rosterStore) Use(
	ctx context.Context, f func(context.Context, presence.Member) error,
) error {
	ctx, done, err := s.store.use(ctx)
	if err != nil {
		return err
	}
	defer done()
	return f(ctx, s.router.inboxOf(s.store).Member().(presence.Member))
}

func (s rosterStore) Cached(key any, build func() any) any { return s.store.Cached(key, build) }

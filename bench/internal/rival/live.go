package rival

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (r Relay) follow(
	ctx context.Context, store *watchedStore, ready func(), published func(uuid.UUID),
) error {
	store.watch(ready)
	relay, err := outbox.NewRelay(store, publisherFunc(published), Silent(r.Config))
	if err != nil {
		return err
	}
	return relay.Run(ctx)
}

// watchedStore calls ready once a relay both reads and listens.
type watchedStore struct {
	*storetest.Store
	reading, listening func()
}

func (s *watchedStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *watchedStore) watch(ready func()) {
	var missing atomic.Int32
	missing.Store(2)
	begun := func() {
		if missing.Add(-1) == 0 {
			ready()
		}
	}
	s.reading, s.listening = sync.OnceFunc(begun), sync.OnceFunc(begun)
}

// Read implements eventstore.Relay.
func (s *watchedStore) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	s.reading()
	return s.Store.Read(ctx, p)
}

// Listen implements eventstore.Relay.
func (s *watchedStore) Listen(
	ctx context.Context, p eventstore.ListenParams,
) (eventstore.ListenResult, error) {
	ready := p.Ready
	p.Ready = func() { ready(); s.listening() }
	return s.Store.Listen(ctx, p)
}

// publisherFunc is a publisher that only reports the order of each event.
type publisherFunc func(uuid.UUID)

// Publish implements outbox.Publisher.
func (f publisherFunc) Publish(_ context.Context, m *outbox.Message) error {
	id, err := uuid.Parse(m.Key)
	if err != nil {
		return outbox.Permanent(fmt.Errorf("bench: the key is not an order's id: %w", err))
	}
	f(id)
	return nil
}

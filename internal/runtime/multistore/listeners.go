package multistore

import (
	"context"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// listeners are the relay and the job runner of a store, which get its wake-ups from the poller.
type listeners struct {
	mu    sync.Mutex
	ready bool
	all   []*eventstore.ListenParams
}

// listen is like eventstore.Relay.Listen.
func (st *Store) listen(ctx context.Context, p eventstore.ListenParams) error {
	if st.Handle.Pools.Postgres() == nil {
		return eventstore.ErrUnsupported
	}
	l := &st.listeners
	l.mu.Lock()
	if l.all = append(l.all, &p); l.ready {
		p.Ready()
	}
	l.mu.Unlock()
	<-ctx.Done()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(other *eventstore.ListenParams) bool {
		return other == &p
	})
	return ctx.Err()
}

func (l *listeners) setReady(ready bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.all {
		if ready && !l.ready {
			p.Ready()
		}
	}
	l.ready = ready
}

func (l *listeners) deliver(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.all {
		if message == "" {
			p.Ring()
		} else {
			p.Named(message)
		}
	}
}

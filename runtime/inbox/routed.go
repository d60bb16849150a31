package inbox

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// router is the handler of a service with several stores. It passes each message to the inbox of
// one of them.
type router interface {
	// Route returns the inbox for m, and the context in which to use it until done is called.
	Route(
		ctx context.Context, m *outbox.Message,
	) (_ context.Context, _ Maintained, done func(), _ error)
	// Prepare sets a function that is called before each use of an inbox.
	Prepare(func(Maintained))
	// Each runs run for an inbox whenever it has messages in the database, and calls visit, if it
	// is set, now and then for the others. It returns once ctx has ended and they have returned.
	Each(ctx context.Context, run func(context.Context, Maintained),
		visit func(context.Context, Maintained) error)
}

func maintainRouted(ctx context.Context, logger *slog.Logger, r router) {
	r.Each(ctx, func(ctx context.Context, m Maintained) { maintain(ctx, logger, m) },
		upkeepOf)
}

// routedRetrier gives each inbox of a router its own Retrier.
type routedRetrier struct {
	router router
	config RetryConfig
	slots  chan struct{} // a semaphore for the retries of all stores
	mu     sync.Mutex    // held while a Retrier is created
}

func newRoutedRetrier(r router, config RetryConfig) *routedRetrier {
	// All stores share Concurrency. Each leaves some of it, so that one store's slow retries do not
	// stop those of others.
	slots := make(chan struct{}, max(1, config.Concurrency))
	config.Concurrency -= max(1, config.Concurrency/7)
	all := &routedRetrier{router: r, config: config, slots: slots}
	r.Prepare(func(m Maintained) { all.of(m) }) // ByTopic affects every claim
	return all
}

// of returns the Retrier of an inbox, or nil if it cannot have one.
func (all *routedRetrier) of(m Maintained) *Retrier {
	i, ok := m.(holder)
	if !ok {
		return nil
	}
	if r := i.untyped().lastRetrier(); r != nil && r.owner == all {
		return r
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if r := i.untyped().lastRetrier(); r != nil && r.owner == all {
		return r
	}
	return i.untyped().newRetrier(all.config, all)
}

func (all *routedRetrier) run(ctx context.Context) {
	all.router.Each(ctx, func(ctx context.Context, m Maintained) {
		if r := all.of(m); r != nil {
			r.Run(ctx)
		}
		<-ctx.Done()
	}, nil)
}

// store is Retrier.Store. Messages of several stores may share a key, so it stops at the first that
// belongs to another.
func (all *routedRetrier) store(
	ctx context.Context, m *outbox.Message, cause error, delay time.Duration,
	next []*outbox.Message,
) (int, error) {
	inStore, target, done, err := all.router.Route(ctx, m)
	if err != nil {
		return 0, nil // the delivery has reported it
	}
	defer done()
	for n, later := range next {
		_, other, done, err := all.router.Route(ctx, later)
		if err == nil {
			done()
		}
		if err != nil || all.of(other) != all.of(target) {
			next = next[:n]
			break
		}
	}
	if r := all.of(target); r != nil {
		return r.Store(inStore, m, cause, delay, next...)
	}
	return 0, nil
}

// Ignores implements [Inbox.Ignores].
func (i *engine) Ignores(ctx context.Context, m *outbox.Message) bool {
	switch {
	case i.excludes(m):
		return true
	case i.names[m.Type], m.Type == external.Untyped, i.checkOtherFormats(ctx, m) != nil:
		return false
	case !i.usesNotices(), i.config.Unknown == PolicyIgnore:
		return true
	}
	wanted, err := i.isWanted(ctx, m)
	if handlertx.IsDenied(err) {
		return !i.isNew(m)
	}
	return err == nil && !wanted
}

// Package shared tells a relay, a job runner or a handler what its store shares with the service's
// other stores. A service with one store does not use it.
package shared

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	// VisitInterval is the longest time between two rounds of an idle store's upkeep.
	VisitInterval = 10 * time.Minute
	// Patience is how long a process counts as running after it has left a sign in a store.
	Patience = VisitInterval * 5 / 2
)

// Resources are the parts of the service that one store may use. A nil *Resources has no limits.
type Resources struct {
	// Listener replaces the store's own, which would take a connection.
	Listener           func(context.Context, storage.ListenParams) error
	Transactions, Jobs *Workers
	Publisher          *Share
	// InboxBusy counts running calls of an inbox's Upkeep, whose replays a poller cannot see.
	InboxBusy atomic.Int32
	// JobActivity counts the runner's claims and running jobs.
	JobActivity Activity
	// PollInterval returns how often a process looks for an idle store's work.
	PollInterval func() time.Duration
	// Recovered is when the store last returned from a failure, or nil.
	Recovered atomic.Pointer[time.Time]
	// JobConnections is the part of the store's pool that consumers and endpoints leave to jobs.
	JobConnections int
}

type key struct{}

// With returns a context for the work of one store.
func With(ctx context.Context, r *Resources) context.Context {
	return context.WithValue(ctx, key{}, r)
}

// From returns the value set by With, or nil.
func From(ctx context.Context) *Resources {
	r, _ := ctx.Value(key{}).(*Resources)
	return r
}

// Listen is store.Listen, unless ctx has a listener.
func Listen(ctx context.Context, store storage.Store, p storage.ListenParams) error {
	if r := From(ctx); r != nil {
		return r.Listener(ctx, p)
	}
	_, err := store.Listen(ctx, p)
	return err
}

type urgentKey struct{}

// Urgent marks the renewal of a lease, which gets a connection ahead of other work.
func Urgent(ctx context.Context) context.Context {
	if From(ctx) == nil {
		return ctx
	}
	return context.WithValue(ctx, urgentKey{}, true)
}

// IsUrgent reports whether ctx comes from Urgent.
func IsUrgent(ctx context.Context) bool { return ctx.Value(urgentKey{}) != nil }

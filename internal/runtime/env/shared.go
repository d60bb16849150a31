package env

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// This file tells a relay, a job runner or a handler what its store shares with the service's
// other stores. A service with one store does not use it.

const (
	// VisitInterval is the longest time between two rounds of an idle store's upkeep.
	VisitInterval = 10 * time.Minute
	// SignTimeout is how long a process counts as running after it has left a sign in a store.
	SignTimeout = VisitInterval * 5 / 2
)

// Resources are the parts of the service that one store may use. A nil *Resources has no limits.
type Resources struct {
	// Listener replaces the store's own, which would take a connection.
	Listener           func(context.Context, eventstore.ListenParams) error
	Transactions, Jobs Workers
	Publisher          Publisher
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

// Workers is a *workshare.Workers.
type Workers interface{ OpenAccount() Account }

// Account is a *workshare.Account.
type Account interface {
	Room() int
	Add(n int)
}

// Publisher is a *workshare.Share.
type Publisher interface {
	Enter(limit int)
	Leave()
}

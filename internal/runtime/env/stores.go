package env

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Pause keeps a consumer's work out of the stores that have paused the consumer.
type Pause interface {
	// Refusal returns an error if the store of ctx records the pause, or may do so.
	Refusal(ctx context.Context) error
}

// Listen is store.Listen, unless the store shares a listener with other stores.
func Listen(ctx context.Context, store eventstore.Relay, p eventstore.ListenParams) error {
	if r := From(ctx).Shared; r != nil {
		return r.Listener(ctx, p)
	}
	_, err := store.Listen(ctx, p)
	return err
}

// urgentKey has a bool, which is true if the connection is also beyond the budget.
type urgentKey struct{}

// Urgent marks the renewal of a lease, which gets a connection ahead of other stores' work. The
// mark has to pass through the database driver.
func Urgent(ctx context.Context) context.Context {
	if From(ctx).Shared == nil {
		return ctx
	}
	return context.WithValue(ctx, urgentKey{}, false)
}

// IsUrgent reports whether ctx comes from Urgent or BeyondBudget.
func IsUrgent(ctx context.Context) bool { return ctx.Value(urgentKey{}) != nil }

// BeyondBudget marks the use of a store's overflow connection, which the stores' budget of
// connections neither counts nor delays. The caller may be a program's own code, without an Env.
func BeyondBudget(ctx context.Context) context.Context {
	return context.WithValue(ctx, urgentKey{}, true)
}

// IsBeyondBudget reports whether ctx comes from BeyondBudget.
func IsBeyondBudget(ctx context.Context) bool { return ctx.Value(urgentKey{}) == true }

package broker

import "context"

type retriesOnly struct{}

// WithRetriesOnly marks the context of a fetch by a subscriber that has no memory for new messages.
func WithRetriesOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, retriesOnly{}, true)
}

// RetriesOnly reports whether a fetch should deliver only messages that have failed before.
func RetriesOnly(ctx context.Context) bool { return ctx.Value(retriesOnly{}) != nil }

// DefaultMaxHeldBytes is the default of subscribe.Config.MaxHeldBytes.
const DefaultMaxHeldBytes = 16 << 20

type successorsKey struct{}

// WithSuccessors tells a source to deliver the successors of failed messages, however many wait.
func WithSuccessors(ctx context.Context) context.Context {
	return context.WithValue(ctx, successorsKey{}, true)
}

// WantsSuccessors reports whether ctx comes from WithSuccessors.
func WantsSuccessors(ctx context.Context) bool { return ctx.Value(successorsKey{}) != nil }

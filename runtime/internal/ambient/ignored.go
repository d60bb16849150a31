package ambient

import "context"

// Ignored identifies a kind of message that a consumer ignores. It is stored.
type Ignored struct {
	Consumer string `json:"consumer"`
	Topic    string `json:"topic"`
	Type     string `json:"type"` // as on the wire
}

type ignoredKey struct{}

// WithIgnored returns a context in which CountIgnored and UncountIgnored call add, with 1 or -1.
func WithIgnored(ctx context.Context, add func(Ignored, int64)) context.Context {
	return context.WithValue(ctx, ignoredKey{}, add)
}

// CountIgnored adds a message to the process's counts, if it keeps them.
func CountIgnored(ctx context.Context, kind Ignored) { addIgnored(ctx, kind, 1) }

// UncountIgnored undoes CountIgnored.
func UncountIgnored(ctx context.Context, kind Ignored) { addIgnored(ctx, kind, -1) }

func addIgnored(ctx context.Context, kind Ignored, n int64) {
	if add, ok := ctx.Value(ignoredKey{}).(func(Ignored, int64)); ok {
		add(kind, n)
	}
}

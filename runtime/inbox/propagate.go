package inbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withHeadersOf returns a context that has the propagated headers of m, and no others.
func (i *engine) withHeadersOf(ctx context.Context, m *outbox.Message) context.Context {
	return propagation.Only(ctx, i.config.Propagated(m), m.Headers)
}

// headersOfSet returns the names of the headers that all messages of a set must have in common.
// That is the scope's header. Without a scope, the store's middleware may take any propagated
// header for the tenant, and would otherwise run the whole set for the wrong one.
func (i *engine) headersOfSet() []string {
	switch {
	case i.config.Scope.Header != "":
		return []string{i.config.Scope.Header}
	case i.parts.HasMiddleware():
		return i.config.Propagate
	}
	return nil
}

// withHeadersOfSet returns the context for a set, given that of one of its messages. It has only
// the headers that all the messages are known to share.
func (i *engine) withHeadersOfSet(ctx context.Context) context.Context {
	return propagation.Only(ctx, i.headersOfSet(), propagation.From(ctx))
}

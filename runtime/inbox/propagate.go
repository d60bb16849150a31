package inbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withHeadersOf returns a context that has the propagated headers of m, and no others.
func (i *Inbox[Tx]) withHeadersOf(ctx context.Context, m *outbox.Message) context.Context {
	return propagation.Only(ctx, delivery.Propagated(&i.config, m), m.Headers)
}

// headersOfSet returns the names of the headers that all messages of a set must have in common.
// That is the scope's header. Without a scope, the store's middleware may take any propagated
// header for the tenant, and would otherwise run the whole set for the wrong one.
func (i *Inbox[Tx]) headersOfSet() []string {
	switch {
	case i.config.Scope.Header != "":
		return []string{i.config.Scope.Header}
	case i.bell().HasMiddleware():
		return i.config.Propagate
	}
	return nil
}

// withHeadersOfSet returns the context for a set, given that of one of its messages. It has only
// the headers that all the messages are known to share.
func (i *Inbox[Tx]) withHeadersOfSet(ctx context.Context) context.Context {
	return propagation.Only(ctx, i.headersOfSet(), propagation.From(ctx))
}

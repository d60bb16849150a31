package inbox

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/propagation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withHeadersOf returns a context that has the propagated headers of m, and no others.
func (i *Inbox[Tx]) withHeadersOf(ctx context.Context, m *outbox.Message) context.Context {
	return propagation.Only(ctx, delivery.Propagated(&i.config, m), m.Headers)
}

// withTenantOnly returns the context for a set, given that of one of its messages. The tenant is
// the only header that all the messages are known to share.
func (i *Inbox[Tx]) withTenantOnly(ctx context.Context) context.Context {
	return propagation.Only(ctx, []string{i.config.Scope.Header}, propagation.From(ctx))
}

package inbox

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/internal/propagation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// withHeadersOf returns a context that has the propagated headers of m, and no others. It takes
// none from an external event, because its sender could name any tenant.
func (i *Inbox[Tx]) withHeadersOf(ctx context.Context, m *outbox.Message) context.Context {
	if len(i.config.Propagate) == 0 || i.isExternal(m) {
		return propagation.Without(ctx)
	}
	return propagation.Only(ctx, i.config.Propagate, m.Headers)
}

// withTenantOnly returns the context for a set, given that of one of its messages. The tenant is
// the only header that all the messages are known to share.
func (i *Inbox[Tx]) withTenantOnly(ctx context.Context) context.Context {
	return propagation.Only(ctx, []string{i.config.Scope.Header}, propagation.From(ctx))
}

func (i *Inbox[Tx]) isExternal(m *outbox.Message) bool {
	return slices.ContainsFunc(i.config.Formats,
		func(f Format) bool { return f.External && f.Event == m.TypeName() })
}

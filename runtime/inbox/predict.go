package inbox

import (
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Predict describes the result of a first delivery of m while no other release is running, without
// using the database. Unreadable is the reason why m or its payload cannot be read, or nil. The
// result is handled, ignored, parked, blocked or waiting.
func (c *Commands) Predict(m *outbox.Message, unreadable error) (result, reason string) {
	switch {
	case c.inbox.excludes(m):
		return "ignored", "it is for another consumer, or precedes this one's starting point"
	case m.Type == external.Untyped:
		return "parked", unreadable.Error()
	case !c.inbox.names[m.Type] && !c.inbox.isNew(m):
		return "ignored", "the consumer does not handle the type " + external.WireType(m.Type)
	case !c.inbox.acceptsSource(m):
		return "parked", waiting.ErrUnexpectedSource.Error()
	case c.inbox.routes[m.TypeName()] == nil:
		results := [...]string{
			PolicyDefault: "waiting", PolicyWait: "waiting", PolicyPark: "parked",
			PolicyIgnore: "ignored",
		}
		return results[c.inbox.config.Unknown],
			"this release does not know the event or its version"
	case unreadable == nil:
		return "handled", ""
	case c.inbox.failurePolicy(m) == PolicyHold,
		c.inbox.failurePolicy(m) == PolicyBlock && !errors.Is(unreadable, external.ErrUnreadable):
		return "blocked", unreadable.Error()
	}
	return "parked", unreadable.Error()
}

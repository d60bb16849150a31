package inbox

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/presence"
)

// Consumer returns the name under which the inbox records events.
func (i *Inbox[Tx]) Consumer() string { return i.consumer }

// Handles reports whether the consumer handles any version of an event, such as order.placed.
func (i *Inbox[Tx]) Handles(event string) bool { return i.names[event] }

// LastSeen returns how long ago any process ran the consumer, to within a minute. It reports false
// if there is no record, as for an inbox without Config.Catalogue or Config.Sources.
func (i *Inbox[Tx]) LastSeen(ctx context.Context) (ago time.Duration, seen bool, _ error) {
	return i.notices.LastSeen(ctx, slices.Sorted(maps.Keys(i.names)))
}

// Member describes the inbox to the webhook and local transports. Applications do not need it.
func (i *Inbox[Tx]) Member() presence.Member {
	events := slices.Sorted(maps.Keys(i.names))
	if len(i.wireNames()) > 0 {
		events = slices.Insert(events, 0, presence.Foreign)
	}
	return presence.Member{
		Name: i.consumer, Events: events, Store: i.store, Poll: i.notices.Poll,
		ProbeNotices: i.probeNotices, FindPool: i.findPool,
	}
}

func (i *Inbox[Tx]) probeNotices(ctx context.Context) error {
	if !i.usesNotices() {
		return nil
	}
	return i.notices.Probe(ctx)
}

package inbox

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/presence"
)

// Consumer implements [Inbox.Consumer].
func (i *engine) Consumer() string { return i.consumer }

// Handles implements [Inbox.Handles].
func (i *engine) Handles(event string) bool { return i.names[event] }

// LastSeen implements [Inbox.LastSeen].
func (i *engine) LastSeen(ctx context.Context) (ago time.Duration, seen bool, _ error) {
	return i.notices.LastSeen(ctx, slices.Sorted(maps.Keys(i.names)))
}

// Member implements [Inbox.Member].
func (i *engine) Member() any {
	events := slices.Sorted(maps.Keys(i.names))
	if len(i.wireNames()) > 0 {
		events = slices.Insert(events, 0, presence.Foreign)
	}
	return presence.Member{
		Name: i.consumer, Events: events, Store: i.parts, Poll: i.notices.Poll,
		ProbeNotices: i.probeNotices, Slots: i.parts.Slots,
	}
}

func (i *engine) probeNotices(ctx context.Context) error {
	if !i.usesNotices() {
		return nil
	}
	return i.notices.Probe(ctx)
}

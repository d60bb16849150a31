package inbox

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/roster"
)

// LastSeen returns how long ago any process ran the consumer, to within a minute. It reports false
// if there is no record, as for an inbox without Config.Catalogue or Config.Sources.
func (i *Inbox[Tx]) LastSeen(ctx context.Context) (ago time.Duration, seen bool, _ error) {
	ago = absent
	for _, name := range slices.Sorted(maps.Keys(i.names)) {
		age, err := i.age(ctx, i.notice(handles, name))
		if err != nil {
			return 0, false, err
		}
		ago = min(ago, age)
		if ago < announceLease {
			break
		}
	}
	return ago, ago != absent, nil
}

// Member describes the inbox to the webhook and local transports. Applications do not need it.
func (i *Inbox[Tx]) Member() roster.Member {
	events := slices.Sorted(maps.Keys(i.names))
	if len(i.wireNames()) > 0 {
		events = slices.Insert(events, 0, roster.Foreign)
	}
	return roster.Member{
		Name: i.consumer, Events: events, Store: i.store, Poll: i.poll,
		ProbeNotices: i.probeNotices,
	}
}

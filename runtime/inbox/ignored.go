package inbox

import (
	"context"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// maxIgnoredEvents limits ignoredVersions. An event's versions arrive one after the other, so the
// older entries belong to events that have no known version.
const maxIgnoredEvents = 10_000

// ignoredVersions holds the unknown versions that have been counted as ignored, by event.
type ignoredVersions struct {
	mu     sync.Mutex
	counts map[outbox.ID][]env.Ignored
}

// countIgnored keeps the counts of ignored messages that status shows. An unknown version that
// precedes the known one is counted at first, and taken off once the known one has arrived.
func (i *engine) countIgnored(ctx context.Context, m *outbox.Message, outcome Outcome) {
	if outcome != OutcomeIgnored {
		if i.config.Unknown == PolicyIgnore && i.routes[m.TypeName()] != nil {
			for _, kind := range i.ignored.take(m.ID) {
				env.From(ctx).UncountIgnored(kind)
			}
		}
		return
	}
	kind := env.Ignored{Consumer: i.consumer, Topic: m.Topic, Type: m.TypeName()}
	if external.IsUndeclared(m.Type) {
		kind.Type = external.WireType(m.Type)
	}
	if !i.excludes(m) && (!i.stored.IsUnknownVersion(m) || i.ignored.add(m.ID, kind)) {
		env.From(ctx).CountIgnored(kind)
	}
}

// add reports false if the version has been counted already.
func (v *ignoredVersions) add(event outbox.ID, kind env.Ignored) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slices.Contains(v.counts[event], kind) {
		return false
	}
	if v.counts == nil || len(v.counts) >= maxIgnoredEvents ||
		len(v.counts[event]) >= waiting.MaxVersions {
		v.counts = map[outbox.ID][]env.Ignored{}
	}
	v.counts[event] = append(v.counts[event], kind)
	return true
}

func (v *ignoredVersions) take(event outbox.ID) []env.Ignored {
	v.mu.Lock()
	defer v.mu.Unlock()
	kinds := v.counts[event]
	delete(v.counts, event)
	return kinds
}

package presence

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// maxUnready limits how long stores that do not answer can delay readiness.
const maxUnready = 30 * time.Second

// DelayReadiness keeps the service to which ctx belongs from being ready until other replicas
// respect this one's consumers. Run must follow it.
func (r *Roster) DelayReadiness(ctx context.Context) {
	if r != nil {
		r.ready = env.From(ctx).DelayReadiness("announcing the consumers")
	}
}

// awaitAnnouncements returns once every available store has had an announcement, and any replica
// that lacks a consumer has read it.
func (r *Roster) awaitAnnouncements(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, maxUnready)
	defer cancel()
	missing := func(st Store) bool { return !r.viewOf(st).joined.Load() }
	for slices.ContainsFunc(r.stores.Available(), missing) &&
		waits.Sleep(limited, 10*time.Millisecond) {
	}
	if r.isAhead() {
		waits.Sleep(ctx, viewAge)
	}
}

func (r *Roster) isAhead() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.releases {
		if s.behind {
			return true
		}
	}
	return false
}

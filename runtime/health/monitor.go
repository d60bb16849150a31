// Package health provides liveness and readiness probes for relays, consumers and job runners.
//
// Their loops, database calls, publishes and handlers all have time limits. An outage makes a call
// fail within its limit, so only work that overruns its limit counts as stuck:
//
//	var monitor health.Monitor
//	mux.Handle("/healthz", monitor.Liveness())
//	mux.Handle("/readyz", monitor.Readiness(store))
//	err := relay.Run(monitor.Context(ctx))
package health

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// Monitor watches the work that runs under its Context. The zero value is ready to use.
type Monitor struct {
	// Grace is how long work may overrun its limit before it counts as stuck. It must allow for
	// closing an unresponsive connection and recording the failure. Defaults to 1 minute.
	Grace time.Duration

	tasks waits.Tasks

	mu       sync.Mutex
	running  context.Context // from the last call of Context
	starting []string
}

// Context returns a context under which relays, subscribers, inboxes and job runners report to m.
// Readiness fails before this call, and again once ctx ends.
func (m *Monitor) Context(ctx context.Context) context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = ctx
	return m.tasks.Context(ctx)
}

// Check returns an error that names the stuck tasks, or nil if there are none.
func (m *Monitor) Check() error {
	stuck := m.tasks.Stuck(cmp.Or(m.Grace, time.Minute))
	if len(stuck) == 0 {
		return nil
	}
	return fmt.Errorf("stuck: %s", strings.Join(stuck, ", "))
}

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
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Monitor watches the work that runs under its Context. The zero value is ready to use.
type Monitor struct {
	// Grace is how long work may overrun its limit before it counts as stuck. It must allow for
	// closing an unresponsive connection and recording the failure. Defaults to 1 minute.
	Grace time.Duration

	mu       sync.Mutex
	tasks    []*Task
	running  context.Context // from the last call of Context
	starting []string
}

type monitorKey struct{}

// Context returns a context under which relays, subscribers, inboxes and job runners report to m.
// Readiness fails before this call, and again once ctx ends.
func (m *Monitor) Context(ctx context.Context) context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = ctx
	return context.WithValue(ctx, monitorKey{}, m)
}

// Check returns an error that names the stuck tasks, or nil if there are none.
func (m *Monitor) Check() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var stuck []string
	for _, t := range m.tasks {
		elapsed := time.Since(epoch) - time.Duration(t.started.Load())
		if elapsed-cmp.Or(m.Grace, time.Minute) > t.limit {
			stuck = append(stuck, t.name)
		}
	}
	if len(stuck) == 0 {
		return nil
	}
	slices.Sort(stuck)
	return fmt.Errorf("stuck: %s", strings.Join(slices.Compact(stuck), ", "))
}

// epoch lets tasks store a monotonic time in an integer.
var epoch = time.Now()

// Task is a call or loop that a Monitor watches. The methods of a nil Task do nothing.
type Task struct {
	monitor *Monitor
	name    string
	limit   time.Duration
	started atomic.Int64 // nanoseconds since epoch
	index   int          // in monitor.tasks, or -1 once it is done
}

// Watch starts a task that must call Done or Beat within limit, even during an outage. The liveness
// probe shows its name. Watch returns nil if ctx has no Monitor.
func Watch(ctx context.Context, name string, limit time.Duration) *Task {
	m, _ := ctx.Value(monitorKey{}).(*Monitor)
	if m == nil {
		return nil
	}
	t := &Task{monitor: m, name: name, limit: limit}
	t.Beat()
	m.mu.Lock()
	defer m.mu.Unlock()
	t.index, m.tasks = len(m.tasks), append(m.tasks, t)
	return t
}

// Beat restarts the task's time limit. A loop calls it on each iteration.
func (t *Task) Beat() {
	if t != nil {
		t.started.Store(int64(time.Since(epoch)))
	}
}

// Done ends the task.
func (t *Task) Done() {
	if t == nil {
		return
	}
	m := t.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	if last := len(m.tasks) - 1; t.index >= 0 {
		m.tasks[last].index = t.index
		m.tasks[t.index] = m.tasks[last]
		m.tasks, t.index = m.tasks[:last], -1
	}
}

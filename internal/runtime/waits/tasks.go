package waits

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Tasks holds the running tasks that a liveness probe watches. The zero value is ready to use.
type Tasks struct {
	mu    sync.Mutex
	tasks []*Task
}

type tasksKey struct{}

// Context returns a context under which Watch adds to these tasks.
func (all *Tasks) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, tasksKey{}, all)
}

// Stuck returns the sorted names of the tasks that have overrun their limit by more than grace.
func (all *Tasks) Stuck(grace time.Duration) (names []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, t := range all.tasks {
		elapsed := time.Since(epoch) - time.Duration(t.started.Load())
		if elapsed-grace > t.limit {
			names = append(names, t.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// epoch lets tasks store a monotonic time in an integer.
var epoch = time.Now()

// Task is a call or loop with a time limit. The methods of a nil Task do nothing.
type Task struct {
	all     *Tasks
	name    string
	limit   time.Duration
	started atomic.Int64 // nanoseconds since epoch
	index   int          // in all.tasks, or -1 once it is done
}

// Watch starts a task that must call Done or Beat within limit, even during an outage. The liveness
// probe shows its name. Watch returns nil if ctx has no Tasks.
func Watch(ctx context.Context, name string, limit time.Duration) *Task {
	all, _ := ctx.Value(tasksKey{}).(*Tasks)
	if all == nil {
		return nil
	}
	t := &Task{all: all, name: name, limit: limit}
	t.Beat()
	all.mu.Lock()
	defer all.mu.Unlock()
	t.index, all.tasks = len(all.tasks), append(all.tasks, t)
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
	all := t.all
	all.mu.Lock()
	defer all.mu.Unlock()
	if last := len(all.tasks) - 1; t.index >= 0 {
		all.tasks[last].index = t.index
		all.tasks[t.index] = all.tasks[last]
		all.tasks, t.index = all.tasks[:last], -1
	}
}

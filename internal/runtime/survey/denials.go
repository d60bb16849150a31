package survey

import (
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// deniedPause is how long a periodic task waits before it checks for a missing grant again.
const deniedPause = 5 * time.Minute

// Denials pauses the periodic tasks that lack an optional grant, because the server logs each
// statement that it refuses. It is safe for concurrent use. A nil *Denials pauses nothing.
type Denials struct{ byTask sync.Map }

type denial struct {
	err error
	at  time.Time
}

// Try calls run, or repeats the task's error if the task was recently denied.
func (d *Denials) Try(task string, run func() error) error {
	if d == nil {
		return run()
	}
	if last, ok := d.byTask.Load(task); ok && time.Since(last.(denial).at) < deniedPause {
		return last.(denial).err
	}
	err := run()
	if handlertx.IsDenied(err) {
		d.byTask.Store(task, denial{err, time.Now()})
	}
	return err
}

//go:build servers

package simulator

import (
	"sync"
	"sync/atomic"
	"time"
)

// runsPerServer limits how many stories run at once on each engine, so that their connections stay
// within the server's limit. They mostly wait, so -parallel does not apply.
const runsPerServer = 40

// load paces the start of runs by how well the servers keep up. With a fixed pace, calls on a busy
// machine would time out, and their retries would make it busier still.
type load struct {
	waiting atomic.Int64 // requests that the servers have yet to answer
	turn    sync.Mutex
}

// admit returns when another run may start. A few requests may be waiting, because some wait for
// locks rather than for a processor.
func (l *load) admit() {
	const maxWaiting, interval, calmSamples = 3, 10 * time.Millisecond, 3
	l.turn.Lock()
	defer l.turn.Unlock()
	for calm := 0; calm < calmSamples; calm++ {
		time.Sleep(interval)
		if l.waiting.Load() > maxWaiting {
			calm = 0
		}
	}
}

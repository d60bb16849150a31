package inbox

import (
	"sync"
	"time"
)

const (
	// minPatience is how long a batch or set normally may keep other keys waiting.
	minPatience = 5 * time.Second
	// patienceMemory is how long a higher limit lasts after the last transaction that needed it.
	patienceMemory = 10 * time.Minute
)

// patience decides when a shared transaction is too slow. A consumer's batches or sets may all take
// longer than minPatience, so the limit doubles each time that it is reached. It returns to the
// minimum once a transaction of that size is quick, which shows that a message was the cause.
type patience struct {
	mu    sync.Mutex
	limit time.Duration
	size  int       // of the last transaction that reached the limit
	until time.Time // when the limit expires
}

// watch calls giveUp if a transaction of size messages reaches the limit before done is called.
func (p *patience) watch(size int, giveUp func()) (done func()) {
	began := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if began.After(p.until) {
		p.limit = minPatience
	}
	limit := p.limit
	timer := time.AfterFunc(limit, func() {
		p.mu.Lock()
		p.limit, p.size, p.until = max(p.limit, 2*limit), size, time.Now().Add(patienceMemory)
		p.mu.Unlock()
		giveUp()
	})
	return func() {
		if !timer.Stop() {
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if time.Since(began) > minPatience {
			p.until = time.Now().Add(patienceMemory)
		} else if size >= p.size {
			p.limit = minPatience
		}
	}
}

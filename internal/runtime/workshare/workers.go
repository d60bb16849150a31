// Package workshare divides workers between the stores of a service. It is separate from package
// shared, so that a service that only enqueues does not compile it.
package workshare

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// Workers divides a number of workers evenly between the accounts that are using any. An account
// without a worker can take one beyond the limit, so the workers of a store that hangs cannot stop
// another store.
type Workers struct {
	// Crowded, if set, ends that exception at a quarter over the limit whenever it returns true.
	// Without it, an account that has no worker never waits for another.
	Crowded func() bool

	limit int

	mu           sync.Mutex
	held, active int  // workers, and accounts that have some
	most         int  // with all exceptions, as of reviewed
	crowded      bool // likewise
	reviewed     time.Time
	queue        []*Account // recently refused
}

const (
	// reviewInterval lets a new worker take its connection before Crowded is asked again.
	reviewInterval = 100 * time.Millisecond
	// RetryInterval is how often an account without room must ask again to keep its place.
	RetryInterval = 200 * time.Millisecond
)

// mustWait reports whether an account that has no worker cannot have one yet. While there is no
// room for further exceptions, such accounts take turns.
func (w *Workers) mustWait(a *Account) bool {
	if w.Crowded == nil {
		return false
	}
	w.queue = slices.DeleteFunc(w.queue,
		func(other *Account) bool { return time.Since(other.refused) > 3*RetryInterval })
	ahead, usual := 0, w.limit+max(1, w.limit/4)
	for _, other := range w.queue {
		if other == a {
			break
		} else if other.held == 0 {
			ahead++
		}
	}
	if w.held+ahead < usual {
		return false
	}
	if time.Since(w.reviewed) >= reviewInterval {
		w.most, w.crowded, w.reviewed = max(usual, w.held+1), w.Crowded(), time.Now()
	}
	if !w.crowded {
		return w.held >= w.most
	}
	if a.refused = time.Now(); !slices.Contains(w.queue, a) {
		w.queue = append(w.queue, a)
	}
	return true
}

// NewWorkers returns limit workers.
func NewWorkers(limit int) *Workers { return &Workers{limit: limit} }

// Account counts the workers of one queue, consumer or API in one store. A nil Account is
// unlimited.
type Account struct {
	all     *Workers
	held    int
	refused time.Time
}

// Open returns an account without workers.
func (w *Workers) Open() *Account { return &Account{all: w} }

// OpenAccount implements env.Workers.
func (w *Workers) OpenAccount() env.Account { return w.Open() }

// Room returns how many workers the account could take.
func (a *Account) Room() int {
	if a == nil {
		return math.MaxInt
	}
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	return a.room()
}

func (a *Account) room() int {
	w := a.all
	if a.held == 0 && w.mustWait(a) {
		return 0
	} else if a.held == 0 {
		return max(1, min(w.limit/(w.active+1), w.limit-w.held))
	}
	return max(0, min(w.limit/w.active-a.held, w.limit-w.held))
}

// Leave gives up the account's turn, because it has no work.
func (a *Account) Leave() {
	if a != nil {
		a.all.mu.Lock()
		defer a.all.mu.Unlock()
		a.refused = time.Time{}
	}
}

// Take takes up to n workers, and returns their number.
func (a *Account) Take(n int) int {
	if a == nil {
		return n
	}
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	n = min(n, a.room())
	a.add(n)
	return n
}

// Add takes n workers whatever the limit. A negative n gives workers back.
func (a *Account) Add(n int) {
	if a != nil {
		a.all.mu.Lock()
		defer a.all.mu.Unlock()
		a.add(n)
	}
}

func (a *Account) add(n int) {
	a.all.active += min(1, a.held+n) - min(1, a.held)
	a.all.held, a.held = a.all.held+n, a.held+n
}

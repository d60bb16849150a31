package waits_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

func TestHoldersOfAMutexTakeTurnsInSimulatedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu waits.Mutex
		var all sync.WaitGroup
		began := time.Now()
		for range 3 {
			all.Go(func() {
				mu.Lock()
				defer mu.Unlock()
				time.Sleep(time.Minute)
			})
		}
		all.Wait()
		if got := time.Since(began); got != 3*time.Minute {
			t.Errorf("three turns of a minute took %v", got)
		}
	})
}

func TestEveryCallerWaitsForTheOneValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		get := waits.OnceValue(func() int {
			calls++
			time.Sleep(time.Minute)
			return calls
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if got := get(); got != 1 {
					t.Errorf("got %d, want 1", got)
				}
			})
		}
		all.Wait()
	})
}

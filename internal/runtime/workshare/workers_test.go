package workshare

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkersAreSharedAsTheyAreGivenBack(t *testing.T) {
	w := NewWorkers(8)
	a, b := w.Open(), w.Open()
	take := func(account *Account, want int) {
		t.Helper()
		if got := account.Take(100); got != want {
			t.Errorf("took %d workers, want %d", got, want)
		}
	}
	take(a, 8)
	take(b, 1) // beyond the limit, since it has none
	take(b, 0)
	a.Add(-5)
	take(a, 1) // up to half
	take(b, 3)
	b.Add(-4)
	take(a, 4)
}

func TestWorkersFarBeyondTheLimitStartSlowlyAndOnlyWithRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, crowded := NewWorkers(8), false
		w.Crowded = func() bool { return crowded }
		started := func() (n int) {
			time.Sleep(reviewInterval)
			for range 100 {
				n += w.Open().Take(1)
			}
			return n
		}
		first, second := started(), started()
		if crowded = true; first != 11 || second != 1 || started() != 0 {
			t.Errorf("%d and then %d started; want 11, 1, and none when crowded", first, second)
		}
	})
}

func TestAccountsTakeTurnsWhileTheConnectionsAreCrowded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWorkers(4)
		w.Crowded = func() bool { return true }
		var backlogs sync.WaitGroup
		end := time.Now().Add(time.Minute)
		for range 12 {
			backlogs.Go(func() {
				a, done := w.Open(), 0
				for time.Now().Before(end) {
					if a.Take(1) == 0 {
						time.Sleep(RetryInterval)
						continue
					}
					time.Sleep(time.Second)
					a.Add(-1)
					done++
				}
				if done < 15 || done > 30 { // of 300 at most
					t.Errorf("an account finished %d jobs", done)
				}
			})
		}
		backlogs.Wait()
	})
}

func TestAccountWithoutWorkPassesItsTurnOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWorkers(1)
		w.Crowded = func() bool { return true }
		holder, empty, next := w.Open(), w.Open(), w.Open()
		holder.Add(2)
		refused := empty.Room() + next.Room()
		holder.Add(-1)
		early := next.Room()
		if empty.Leave(); refused != 0 || early != 0 || next.Room() != 1 {
			t.Errorf("room was %d, %d and %d; want 0, 0 and 1", refused, early, next.Room())
		}
	})
}

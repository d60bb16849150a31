package handlertx

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// keepBusy runs an owner's transactions, each of the given length, until the test ends. It returns
// the number that have begun.
func keepBusy(t *testing.T, s *Slots, name string, length time.Duration) *atomic.Int64 {
	var begun atomic.Int64
	for range 4 {
		go func() {
			for t.Context().Err() == nil && s.Take(t.Context(), name) == nil {
				begun.Add(1)
				select {
				case <-time.After(length):
				case <-t.Context().Done():
				}
				if !s.Pass(name, nil) {
					s.Release(name)
				}
			}
		}()
	}
	return &begun
}

// onBusyPools calls f for each small pool and number of consumers, which all have a backlog.
func onBusyPools(t *testing.T, f func(*testing.T, *Slots, map[string]*atomic.Int64)) {
	run := func(size, busy int, idle ...string) {
		t.Run(fmt.Sprintf("%d slots %d busy %d idle", size, busy, len(idle)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, begun := slots(size, busy+len(idle), idle...), map[string]*atomic.Int64{}
				for n := range busy {
					name := fmt.Sprint(n)
					begun[name] = keepBusy(t, s, name, time.Second+time.Duration(n))
					synctest.Wait()
				}
				time.Sleep(10 * time.Second)
				f(t, s, begun)
			})
		})
	}
	for size := 2; size <= 7; size++ {
		for busy := 1; busy <= 8; busy++ {
			run(size, busy)
			run(size, busy, Jobs, Endpoints)
		}
	}
}

func TestRetriesGetATurnAmongBusyOwners(t *testing.T) {
	onBusyPools(t, func(t *testing.T, s *Slots, _ map[string]*atomic.Int64) {
		begun := keepBusy(t, s, "0"+retries, time.Second)
		time.Sleep(4 * time.Minute)
		if begun.Load() < 5 {
			t.Errorf("%d retries began, want at least 5", begun.Load())
		}
	})
}

func TestHangingRetriesStopNoBusyOwner(t *testing.T) {
	onBusyPools(t, func(t *testing.T, s *Slots, begun map[string]*atomic.Int64) {
		for name := range begun {
			keepBusy(t, s, name+retries, time.Hour)
		}
		time.Sleep(2 * time.Minute)
		for name, n := range begun {
			n.Store(0)
			time.Sleep(20 * time.Second)
			if n.Load() == 0 {
				t.Errorf("consumer %s has stopped", name)
			}
		}
	})
}

func TestRetriesDoNotTakeTheOnlySlotThatMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slots(3, 2, "a")
		for range 10 { // b is healthy before it hangs
			s.TryTake("b")
			s.Release("b")
		}
		s.TryTake("b")
		s.TryTake("") // a pinned connection
		time.Sleep(2 * time.Second)
		keepBusy(t, s, "", 10*time.Millisecond)
		keepBusy(t, s, "a", 10*time.Millisecond)
		begun := keepBusy(t, s, "a"+retries, time.Hour)
		time.Sleep(time.Minute)
		if begun.Load() > 0 {
			t.Error("a retry took the only slot whose handlers do not hang")
		}
	})
}

func TestRetriesKeepPaceBesideThoseOfAnotherConsumerThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 10 * time.Millisecond
		s := slots(3, 3)
		s.TryTake("a" + retries)
		keepBusy(t, s, "a", length)
		keepBusy(t, s, "b", length+1)
		delivered, retried := keepBusy(t, s, "c", length+2), keepBusy(t, s, "c"+retries, length+3)
		time.Sleep(10 * time.Second)
		if 2*retried.Load() < delivered.Load() {
			t.Errorf("%d retries began beside %d deliveries", retried.Load(), delivered.Load())
		}
	})
}

func TestPinnedSlotsLeaveRoomForARetry(t *testing.T) {
	for size := 1; size <= 20; size++ {
		s := slots(size, 8, "a", "b", "c", "d", "e", "f", Jobs, Endpoints)
		for range s.MaxPinned() {
			s.TryTake("")
		}
		if !s.TryTake("a" + retries) {
			t.Errorf("an idle pool with %d slots has none for a retry", size)
		}
	}
}

// Retries that wait for a slot can leave their consumer few places for new messages.
func TestOwnersTakeTurnsWhateverTheirQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length = 100 * time.Millisecond
		s := slots(3, 4)
		s.TryTake("a" + retries)
		for range 8 {
			for n, name := range []string{"b", "c", "d"} {
				keepBusy(t, s, name, length+time.Duration(n))
			}
		}
		begun := keepBusy(t, s, "a", length)
		time.Sleep(1000 * length)
		if begun.Load() < 400 {
			t.Errorf("one of four consumers began %d of 2,000 transactions", begun.Load())
		}
	})
}

func TestOwnerThatHasGivenUpPausesLoansOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slots(2, 3)
		s.TryTake("a")
		s.TryTake("b" + loan)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if s.Take(ctx, Endpoints) == nil {
			t.Fatal("a full pool had a slot")
		}
		s.Release("b" + loan)
		begun := keepBusy(t, s, "b"+loan, time.Second)
		time.Sleep(time.Minute)
		if begun.Load() < 58 {
			t.Errorf("%d loans began, want at least 58", begun.Load())
		}
	})
}

package multistore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// hang starts n deliveries that never finish, and returns a function that counts the running ones.
func hang(t *testing.T, g *stallGuard, p *storeProgress, n int) (running func() int) {
	var all []context.Context
	for range n {
		if ctx, leave := g.enter(t.Context(), p); leave != nil {
			all = append(all, ctx)
			context.AfterFunc(ctx, func() { leave(false) })
		}
	}
	return func() (n int) {
		for n < len(all) && all[n].Err() == nil { // only the oldest may remain
			n++
		}
		return n
	}
}

func TestStalledStoresKeepABoundedShareTogether(t *testing.T) {
	for _, c := range []struct{ group, stores, each, want int }{
		{1, 1, 50, 9}, {1, 8, 8, 16}, {1, 64, 1, 16}, {50, 3, 50, 50},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newStallGuard(c.group)
			var counts []func() int
			for range c.stores {
				counts = append(counts, hang(t, g, new(storeProgress), c.each))
			}
			time.Sleep(2 * stallAfter)
			got := 0
			for _, running := range counts {
				got += running()
			}
			if got != c.want {
				t.Errorf("%+v: %d deliveries are running", c, got)
			}
		})
	}
}

func TestStoreRecoversWhileOtherStalledStoresFillTheShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, p := newStallGuard(1), new(storeProgress)
		for range 16 {
			hang(t, g, new(storeProgress), 1)
		}
		time.Sleep(time.Second)
		hang(t, g, p, 5)
		time.Sleep(3 * stallAfter)
		_, leave := g.enter(t.Context(), p)
		if leave == nil || hang(t, g, p, 5)() != 0 {
			t.Fatal("want exactly one trial")
		}
		leave(true)
		if got := hang(t, g, p, 20)(); got != 20 {
			t.Errorf("after the trial, %d of 20 deliveries started", got)
		}
	})
}

func TestQuietStoreGetsATrialWhileLockedStoresCompeteForThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const retry, step = 15 * time.Second, 100 * time.Millisecond
		g, quiet, gone := newStallGuard(1), new(storeProgress), make([]storeProgress, 4)
		locked := make([]storeProgress, 30)
		retryLocked := func(d time.Duration) {
			for range d / step {
				time.Sleep(step)
				synctest.Wait() // so that the locked stores find each free slot first
				for i := range locked {
					hang(t, g, &locked[i], 1)
				}
			}
		}
		retryLocked(time.Second)
		hang(t, g, quiet, 1)
		for i := range gone {
			hang(t, g, &gone[i], 1)
		}
		retryLocked(retry)
		for i := range gone { // these ask for a trial once, and must not keep the slots for ever
			hang(t, g, &gone[i], 1)
		}
		for range 8 {
			retryLocked(retry)
			if _, leave := g.enter(t.Context(), quiet); leave != nil {
				leave(true)
				return
			}
		}
		t.Error("the quiet store had no trial in eight retries")
	})
}

func TestHandlersThatAreAlwaysSlowAreNotCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, p := newStallGuard(1), new(storeProgress)
		_, leave := g.enter(t.Context(), p)
		time.Sleep(time.Minute)
		leave(true)
		running := hang(t, g, p, 30)
		time.Sleep(time.Minute)
		if got := running(); got != 30 {
			t.Errorf("%d of 30 deliveries are running", got)
		}
	})
}

func TestHealthyKeysPassHangingOnesThatFillTheStoresShare(t *testing.T) {
	for _, c := range []struct{ group, hanging int }{{1, 9}, {1, 20}, {50, 50}, {50, 100}} {
		synctest.Test(t, func(t *testing.T) {
			g, p := newStallGuard(c.group), new(storeProgress)
			running := hang(t, g, p, c.hanging)
			time.Sleep(2*stallAfter + trialInterval)
			kept := running()
			_, leave := g.enter(t.Context(), p)
			if leave == nil || hang(t, g, p, 5)() != 0 {
				t.Fatalf("%+v: want exactly one trial", c)
			}
			leave(true)
			if got := hang(t, g, p, 20)(); got != 20 {
				t.Errorf("%+v: after the trial, %d of 20 deliveries started", c, got)
			}
			time.Sleep(2 * stallAfter)
			if got := running(); got != kept {
				t.Errorf("%+v: %d of the %d oldest deliveries are running", c, got, kept)
			}
		})
	}
}

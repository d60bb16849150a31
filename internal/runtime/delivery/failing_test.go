package delivery

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFailingReportsAMessageUntilItLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failing
		expect := func(want time.Duration) {
			t.Helper()
			if got := f.Longest(); got != want {
				t.Errorf("got a wait of %v, want %v", got, want)
			}
		}
		f.Add("handed over", time.Second)
		for range 6 {
			f.Add("failing", time.Minute)
			time.Sleep(time.Minute)
		}
		expect(6 * time.Minute)
		f.Remove("failing")
		expect(0)

		f.Add("hanging", time.Second)
		f.Retrying("hanging")
		time.Sleep(time.Minute)
		expect(time.Second)
		time.Sleep(failingGrace)
		expect(0)
	})
}

func TestLongestWaitOutlastsMoreFailuresThanAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failing
		for range 10 {
			for message := range 2*maxFailing + 1 {
				f.Add(message, time.Minute)
			}
			time.Sleep(time.Minute)
		}
		if got := f.Longest(); got < 8*time.Minute {
			t.Errorf("Longest = %v after ten minutes", got)
		}
	})
}

func TestWaitCountsFromTheStartOfTheFirstAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failing
		for n := range time.Duration(2) {
			began := time.Now()
			time.Sleep(time.Minute)
			want := (n + 1) * time.Minute
			if got := f.AddAttempt("hanging", began, time.Second); got != want+time.Second {
				t.Errorf("AddAttempt = %v, want %v", got, want+time.Second)
			}
			if got := time.Since(f.Since("hanging")); got != want {
				t.Errorf("time since the first attempt = %v, want %v", got, want)
			}
		}
	})
}

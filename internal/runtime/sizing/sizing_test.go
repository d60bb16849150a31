package sizing

import (
	"errors"
	"testing"
)

var errTooLarge = errors.New("too large")

// TestSizesComeBackAfterSuccess has requests fail, and then succeed for long.
func TestSizesComeBackAfterSuccess(t *testing.T) {
	var z Sizing
	for range 2 * MaxHalvings {
		z.Ended(errTooLarge)
	}
	if n := z.Share(1 << 12); n != 1 {
		t.Fatalf("after %d failures: got %d events, want 1", 2*MaxHalvings, n)
	}
	for n := 1; z.Share(1<<12) < 1<<12; n++ {
		z.Ended(nil)
		if n > MaxHalvings*growthSuccesses {
			t.Fatalf("after %d successes: got %d events", n, z.Share(1<<12))
		}
	}
}

// TestSizesGrowMoreAndMoreSeldomWhenTheyFail has requests of more than 10 events fail for ever.
func TestSizesGrowMoreAndMoreSeldomWhenTheyFail(t *testing.T) {
	var z Sizing
	failures := 0
	for range 100_000 {
		var err error
		if z.Share(1000) > 10 {
			err = errTooLarge
			failures++
		}
		z.Ended(err)
	}
	if failures > 200 {
		t.Errorf("%d of 100,000 requests failed for their size", failures)
	}
}

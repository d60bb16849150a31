package servicetest

import (
	"testing"
	"testing/synctest"
	"time"
)

// How Skip reads a due time depends on the real time that has passed, so this test simulates it.
func TestStoredTimeIsAPointUnlessItIsWholeMinutesFromNow(t *testing.T) {
	const fraction = 500 * time.Millisecond
	for name, c := range map[string]struct {
		offset, elapsed time.Duration // of the stored time and of the handler, from the start
		isPoint         bool
	}{
		"a fraction, in a quick run":   {-fraction, time.Second, true},
		"a fraction, after a minute":   {-fraction, time.Minute, false},
		"whole seconds, in a slow run": {-time.Second, time.Minute, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := newClock(365 * 24 * time.Hour)
			due := time.Now().Add(30*24*time.Hour + c.offset)
			time.Sleep(c.elapsed)

			clock.noteDueTime(due)
			if got := clock.isPoint(due); got != c.isPoint {
				t.Errorf("%s: the time is a point: got %v, want %v", name, got, c.isPoint)
			}
		})
	}
}

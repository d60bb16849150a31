package convert

import (
	"math"
	"testing"
)

func TestLimitThatExceedsAnInt32DoesNotWrapAround(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int32{
		-1: -1, 0: 0, 5000: 5000, math.MaxInt32: math.MaxInt32,
		math.MaxInt32 + 1: math.MaxInt32, 1<<32 + 1: math.MaxInt32, math.MaxInt: math.MaxInt32,
	} {
		if got := IntToInt32(n); got != want {
			t.Errorf("IntToInt32(%d): got %d, want %d", n, got, want)
		}
	}
}

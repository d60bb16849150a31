package waits

import (
	"math/rand/v2"
	"time"
)

// This file computes retry delays.

// Backoff returns the delay after the nth consecutive failure: a random positive duration of at
// most Bound(n, first, limit). Using the whole range ("full jitter") spreads out the retries of
// callers that failed together.
func Backoff(n int, first, limit time.Duration) time.Duration {
	return Jitter(BackoffBound(n, first, limit))
}

// BackoffBound returns first for n = 1 and doubles it for each further failure, up to limit.
func BackoffBound(n int, first, limit time.Duration) time.Duration {
	bound := first
	for i := 1; i < n && 0 < bound && bound < limit; i++ {
		if bound > limit/2 {
			return limit
		}
		bound *= 2
	}
	return min(bound, limit)
}

// Jitter returns a random duration in (0, bound], or 1 ns if bound is not positive.
func Jitter(bound time.Duration) time.Duration { return rand.N(max(bound, 1)) + 1 }

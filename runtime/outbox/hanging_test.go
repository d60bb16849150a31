package outbox_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// One key has hung on a quiet topic for so long that the topic's breaker is open.
func TestHealthyKeyDoesNotWaitForTheProbesOfHangingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRefusing(t, func(key string) error {
			if key == "healthy" {
				return nil
			}
			time.Sleep(10 * time.Second)
			return context.DeadlineExceeded
		})
		r.enqueue("first")
		time.Sleep(5 * time.Minute)
		r.enqueue("healthy", "second", "third")
		time.Sleep(8 * time.Second) // the two newer keys are tried first
		if got := r.Stats().Published; got != 1 {
			t.Errorf("got %d published events, want 1", got)
		}
	})
}

func TestTopicThatHangsForAllKeysCostsNoAttemptsAndFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		end := time.Now().Add(time.Hour)
		r := startRefusing(t, func(string) error {
			if time.Now().After(end) {
				return nil
			}
			calls.Add(1)
			time.Sleep(10 * time.Second)
			return context.DeadlineExceeded
		})
		for n := range 100 {
			r.enqueue(fmt.Sprint(n))
		}
		time.Sleep(time.Hour + 2*time.Minute)
		if s := r.Stats(); s.Dead != 0 || s.Published != 100 {
			t.Errorf("got %+v, want 100 published events", s)
		}
		// Each event gets one trial, and a probe takes over 15 seconds with its delay.
		if got := calls.Load(); got > 100+3600/15 {
			t.Errorf("got %d calls during the outage", got)
		}
	})
}

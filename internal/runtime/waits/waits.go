// Package waits has the few ways in which the runtime's loops wait and wake each other.
package waits

import (
	"context"
	"time"
)

// Sleep waits for d or until ctx ends. It reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOrWake(ctx, d, nil) }

// SleepOrWake is like Sleep, but also returns early when it receives from wake.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	if d > 0 { // in synctest, expired timers that fire together crash the race detector
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}

// Signal sends to c, which has a buffer of one, unless a signal is already pending.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Linger returns a context that ends grace after ctx does. Cancelling a statement closes its
// connection, and can crash a pooler, so it is better to let a short statement finish.
func Linger(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	lingering, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return lingering, func() {
		stop()
		cancel()
	}
}

package subscribe

import (
	"context"
	"sync"
	"time"
)

// beginHeartbeats extends what is held three times per AckWait, until the returned function is
// called. A broker without an AckWait needs none, and brings back whatever was handed back.
func (l *lanes) beginHeartbeats(ctx context.Context) (end func()) {
	if l.ackWait == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		ticker := time.NewTicker(max(l.ackWait/3, time.Millisecond))
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				l.extend(ctx)
				l.passOverdue(ctx)
			}
		}
	})
	return func() {
		cancel()
		beating.Wait()
	}
}

// extend restarts the AckWait of all held deliveries. The broker would otherwise redeliver queued
// ones as duplicates.
func (l *lanes) extend(ctx context.Context) {
	for _, d := range l.held() {
		if l.consumerGone.Load() {
			return
		}
		_ = d.Extend(ctx) // if it fails, the message comes again, which does no harm
	}
}

func (l *lanes) held() (all []*Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.postponed {
		all = append(all, p.Delivery)
	}
	for _, at := range l.byKey {
		all = append(all, at.queue...)
		if at.current != nil {
			all = append(all, at.current)
		}
	}
	return all
}

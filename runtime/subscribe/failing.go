package subscribe

import (
	"cmp"
	"context"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// failing tracks messages that have failed and are not stored yet. It outlasts the lanes, which end
// with each handover.
type failing struct {
	own           delivery.Failing
	decoderFailed atomic.Pointer[time.Time]

	mu     sync.Mutex
	logged time.Time
}

// in returns the record that a service reports on, or else the subscriber's own.
func (f *failing) in(ctx context.Context) env.Failing {
	return cmp.Or[env.Failing](env.From(ctx).Failing, &f.own)
}

// noteDecoding records whether a message waits for its decoder.
func (f *failing) noteDecoding(ctx context.Context, body []byte, outage error) {
	if outage != nil && ctx.Err() == nil {
		now := time.Now()
		f.decoderFailed.Store(&now)
		f.in(ctx).Add(delivery.Undecoded(crc32.ChecksumIEEE(body)), 0)
	} else if at := f.decoderFailed.Load(); at != nil && time.Since(*at) < delivery.DecoderGrace {
		f.in(ctx).Remove(delivery.Undecoded(crc32.ChecksumIEEE(body)))
	}
}

func (f *failing) mayLog() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.logged) < fullLogInterval {
		return false
	}
	f.logged = time.Now()
	return true
}

// failureKey identifies a message across deliveries. Unreadable ones have only their topic.
func failureKey(d *Delivery) any {
	if d.Message == nil {
		return d.Topic
	}
	return failedEvent{d.Message.ID, d.route}
}

type failedEvent struct {
	outbox.ID
	route
}

// release records that the failed messages of stopped lanes are left to the part's next owner.
func (f *failing) release(ctx context.Context, l *lanes) {
	for a, key := range l.find(func(*awaited) bool { return true }) {
		f.in(ctx).Release(failedEvent{a.id, key.route})
	}
}

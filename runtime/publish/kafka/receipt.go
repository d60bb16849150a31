package outboxkafka

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/publish/kafka/internal/progress"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// receipt answers one delivery. Only the partition remembers the answer, until it is committed.
type receipt struct {
	*partition
	event   *outbox.Message // as it was published; nil if it cannot be read
	err     error           // why it is no event of an outbox
	offset  int64
	key     progress.Key
	attempt int
	at      time.Time
	again   bool // it may have been delivered to a member that has died since
}

// delivery returns the event, and keeps it for a retry. The subscriber copies it for the handler,
// but not for Config.Adopt.
func (r receipt) delivery() *subscribe.Delivery {
	d := &subscribe.Delivery{
		Err: r.err, Topic: r.topic, Sequence: uint64(r.offset), Attempt: r.attempt,
		Redelivered: r.again, Receipt: r,
	}
	if r.at.Unix() > 0 { // a record without a timestamp has -1
		d.Published = r.at
	}
	if r.event != nil {
		m := *r.event
		if r.err != nil {
			m.Payload, m.Headers = bytes.Clone(m.Payload), maps.Clone(m.Headers)
		}
		d.Message = &m
	}
	return d
}

// Ack implements subscribe.Receipt.
func (r receipt) Ack(context.Context) error {
	defer r.signal()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Handled(r.offset, r.key)
	if r.uncommitted++; r.uncommitted >= maxUncommitted {
		waits.Signal(r.commitSoon)
	}
	return nil
}

// Reject implements subscribe.Receipt.
func (r receipt) Reject(ctx context.Context, _ string) error { return r.Ack(ctx) }

// Nack implements subscribe.Receipt. The event stays in memory.
func (r receipt) Nack(_ context.Context, delay time.Duration) error {
	defer r.signal()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.event != nil { // without an event there is no key to block
		r.progress.Await(r.offset, r.key)
	}
	r.attempt++
	again := retry{r, time.Now().Add(delay)}
	i, _ := slices.BinarySearchFunc(r.waiting, again, func(a, b retry) int {
		return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.offset, b.offset))
	})
	r.waiting = slices.Insert(r.waiting, i, again)
	return nil
}

// RetryNow ends the delay of Nack. Package subscribe calls it.
func (r receipt) RetryNow() {
	defer r.signal()
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.waiting, func(w retry) bool { return w.offset == r.offset })
	if i >= 0 {
		again := r.waiting[i]
		again.due = time.Time{}
		r.waiting = slices.Insert(slices.Delete(r.waiting, i, i+1), 0, again)
	}
}

// Release implements subscribe.Receipt. What is not handled is not committed.
func (r receipt) Release(context.Context) error { return nil }

// Extend implements subscribe.Receipt.
func (r receipt) Extend(context.Context) error { return nil }

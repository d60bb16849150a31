package subscribe

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// awaited is a failed event that must be redelivered before its successors are handled.
type awaited struct {
	sequence  uint64
	topic     string
	id        outbox.ID     // other versions of the same event do not wait for it
	log       *slog.Logger  // names the event and its headers
	times     relayed.Times // a delayed original of the event does wait
	until     time.Time     // when it is overdue
	size      int
	isExcused bool // see lanes.isExcused
}

// noteResult records whether the lane's current delivery will be retried. The caller holds mu.
func (l *lanes) noteResult(at *lane, delay time.Duration) {
	done := at.current
	at.awaited = slices.DeleteFunc(at.awaited, func(a *awaited) bool {
		return a.sequence == done.Sequence
	})
	if delay > 0 {
		at.awaited = append(at.awaited, &awaited{
			sequence: done.Sequence, topic: done.Topic, id: done.Message.ID, size: done.size,
			until: time.Now().Add(delay + l.ackWait),
			log:   done.log, isExcused: done.isExcused,
			times: relayed.TimesOf(done.Message.Headers, done.Message.CreatedAt),
		})
		return
	}
	l.forgetRoute(done.route, done.Sequence)
	// Other versions of this event are duplicates now, so their delay would only stall the key.
	for _, a := range at.awaited {
		if p := l.postponed[a.sequence]; p != nil && a.id == done.Message.ID {
			p.timer.Reset(0)
		}
	}
}

// passOverdue stops waiting for failed events that the broker should have redelivered by now.
func (l *lanes) passOverdue(ctx context.Context) {
	for a, key := range l.find(func(a *awaited) bool { return l.lastAnswered.After(a.until) }) {
		if l.mayPass != nil && !l.mayPass(ctx, a) {
			return
		}
		l.pass(ctx, key, a)
	}
}

func (l *lanes) pass(ctx context.Context, key laneKey, a *awaited) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := l.byKey[key]; at != nil {
		at.awaited = slices.DeleteFunc(at.awaited, func(b *awaited) bool { return a == b })
		l.forgetRoute(key.route, a.sequence)
		l.advance(ctx, at, key)
	}
}

// find returns the matching events that have not been redelivered. It calls match with mu held.
func (l *lanes) find(match func(*awaited) bool) map[*awaited]laneKey {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[*awaited]laneKey{}
	for key, at := range l.byKey {
		for _, a := range at.awaited {
			if match(a) && !at.has(a.sequence) {
				found[a] = key
			}
		}
	}
	return found
}

// mayPass reports whether the successors of an overdue event may be handled, and logs it if so.
func (s *Subscriber) mayPass(ctx context.Context, source Source, a *awaited) bool {
	cause := "the broker removed it, unless another subscriber handled it"
	if exclusive, ok := source.(broker.ExclusiveSource); ok {
		if !exclusive.Overdue(ctx, a.sequence) {
			return false
		}
		cause = "the broker removed it"
		env.From(ctx).ReportLoss(a.topic, "the broker removed a message that was still failing")
	}
	log := a.log
	if log == nil { // the event could not be read
		log = s.config.Logger.With("id", a.id)
	}
	log.ErrorContext(ctx, "a failed event was not redelivered, and its key continues "+
		"without it; check the broker's retention limit (MaxAge)",
		"sequence", a.sequence, "cause", cause)
	return true
}

// maxPostponed limits the failed deliveries that stay in memory. If more fail, the handler is
// probably broken for all messages, and the broker keeps the rest.
const maxPostponed = 1000

// nack returns a delivery to the broker after a delay. Until then the delivery stays here and is
// extended, so that if this member dies, the next one receives it before later events of its key.
// A broker without an AckWait keeps that order itself.
func (l *lanes) nack(ctx context.Context, d *Delivery, delay time.Duration) error {
	l.mu.Lock()
	if d.route.isKnown {
		l.routes[d.Sequence] = d.route
	}
	isReleasing := l.isReleasing
	isKept := l.ackWait > 0 && len(l.postponed) < maxPostponed || l.retriesLocally(d)
	if isKept && !isReleasing {
		l.postpone(ctx, d, delay)
	}
	l.mu.Unlock()
	switch {
	case l.ackWait > 0 && isReleasing:
		return d.Release(ctx)
	case isKept:
		return nil
	default:
		return d.Nack(ctx, delay)
	}
}

// nacked identifies a delivery that was passed to nack.
type nacked struct {
	sequence uint64
	receipt  Receipt
}

// retryNow ends the delays of deliveries. The lanes have each delivery, or else a source that keeps
// failed messages in memory.
func (l *lanes) retryNow(_ context.Context, all []nacked) error {
	for _, d := range all {
		l.mu.Lock()
		p := l.postponed[d.sequence]
		l.mu.Unlock()
		if p != nil {
			p.timer.Reset(0)
		} else if receipt, ok := d.receipt.(interface{ RetryNow() }); ok {
			receipt.RetryNow()
		}
	}
	return nil
}

// postpone hands a delivery back later, or retries it from memory. The caller holds mu.
func (l *lanes) postpone(ctx context.Context, d *Delivery, delay time.Duration) {
	p := &postponed{Delivery: d}
	p.timer = time.AfterFunc(delay, func() {
		l.mu.Lock()
		isDue, isLocal := l.postponed[d.Sequence] == p, l.retriesLocally(d)
		if isDue {
			delete(l.postponed, d.Sequence)
		}
		l.mu.Unlock()
		switch {
		case !isDue || l.consumerGone.Load():
		case isLocal:
			again := *d
			again.Attempt, again.began = d.Attempt+1, time.Time{}
			l.add(ctx, &again)
		default:
			_ = d.Nack(ctx, 0) // if it fails, the message comes after AckWait
		}
	})
	l.postponed[d.Sequence] = p
}

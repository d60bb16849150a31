package subscribe

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// router is the handler of a service with several stores.
//
// Tenants may use the same keys, so a message passes through two lanes. Its key's lane finds its
// store, and the lane of that store and key handles it. A message whose store cannot be found stays
// in the first, ahead of all that could belong to the same store.
type router interface {
	// ChooseStore returns the name of m's store, which need not exist.
	ChooseStore(ctx context.Context, m *outbox.Message) (string, error)
}

// route is the store that was chosen for a delivery.
type route struct {
	store   string
	isKnown bool
}

// moveToStoreLane chooses a delivery's store, and queues it in the lane of that store and key.
func (s *Subscriber) moveToStoreLane(ctx context.Context, l *lanes, d *Delivery) time.Duration {
	d.began = time.Now()
	store, err := s.chooseStore(ctx, d)
	if err != nil {
		// The router may still ignore the message. It must not choose again, or the message could
		// overtake those in its store's lane.
		info := delivery.From(ctx)
		info.StoreErr = err
		ctx = delivery.With(ctx, info)
		outcome, err := s.callUntilStarted(ctx, d, l.isStopped)
		return s.ackOrRetry(ctx, l, d, outcome, err)
	}

	s.failing.in(ctx).Remove(failureKey(d))
	routed := *d
	routed.route = route{store: store, isKnown: true}
	routed.began = time.Time{}
	if m, ok := d.Receipt.(*held); ok {
		m.setRoute(routed.route)
	}
	l.add(context.WithoutCancel(ctx), &routed)
	return 0
}

func (s *Subscriber) chooseStore(ctx context.Context, d *Delivery) (string, error) {
	d = copyOf(d)
	if m, ok := d.Receipt.(*held); ok {
		if err := m.load(d); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.HandleTimeout)
	defer cancel()
	defer waits.Watch(ctx, "subscriber delivery", s.config.HandleTimeout).Done()
	return s.router.ChooseStore(ctx, d.Message)
}

// forgetRoute is called once a lane no longer waits for a delivery. The caller holds mu.
func (l *lanes) forgetRoute(r route, sequence uint64) {
	if r.isKnown {
		delete(l.routes, sequence)
	}
}

// readAhead lets a part look past one store's messages for those of others, within half of the
// budget. It returns the context for the next fetch.
//
// Beyond that half, busy lanes use up room again, and the source may withhold a failed message's
// successors, whichever store they belong to. The other half remains for other keys.
func (s *Subscriber) readAhead(ctx context.Context, l *lanes) context.Context {
	if s.router == nil || l.spool != nil {
		return ctx
	}
	used, half := s.budget.usage(), s.budget.limit/2
	l.mu.Lock()
	l.isTight = used.bytes >= half
	l.mu.Unlock()
	if used.blocked >= half {
		return ctx
	}
	return broker.WithSuccessors(ctx)
}

// isExcused reports whether a failed delivery waits for a suspended store, and so should raise no
// alert. That ends when so many messages wait that other stores' messages may soon wait too.
func (l *lanes) isExcused(d *Delivery, err error) bool {
	if !errors.Is(err, broker.ErrSuspended) {
		return false
	}
	if m, ok := d.Receipt.(*held); ok {
		return m.holder.room() > 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	const maxPassedKeys = 1000 // of a source that keeps failed messages itself, as Kafka's does
	return !l.isTight && !l.isFull.Load() && (l.ackWait > 0 || len(l.routes) < maxPassedKeys)
}

const (
	storeMessagesInterval = 10 * time.Second
	// excuseGrace is how long a message stays excused once its retry is overdue. The limit keeps a
	// suspension from hiding a subscriber that has stopped retrying.
	excuseGrace = time.Minute
)

// reportStoreMessages sets metric.StoreMessages until ctx ends. The broker's lag includes a
// suspended store's messages, so the alert on lag then judges the consumer by its active messages.
func (s *Subscriber) reportStoreMessages(ctx context.Context) {
	observer := env.From(ctx).Observer
	if s.router == nil || observer == nil {
		return
	}
	report := func(parts []*lanes) {
		var active, suspended int
		for _, l := range parts {
			a, b := l.countMessages()
			active, suspended = active+a, suspended+b
		}
		observer.Observe(metric.StoreMessages.With(float64(active), s.consumer, "active"))
		observer.Observe(metric.StoreMessages.With(float64(suspended), s.consumer, "suspended"))
	}
	defer report(nil)
	for tick := time.Tick(storeMessagesInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			report(s.budget.all())
		}
	}
}

// countMessages counts the unfinished messages. The suspended ones are those that are excused, and
// their successors in the same store and key.
func (l *lanes) countMessages() (active, suspended int) {
	isExcused := func(a *awaited) bool { return a.isExcused && time.Since(a.until) < excuseGrace }
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, at := range l.byKey {
		n := len(at.queue)
		if at.current != nil {
			n++
		}
		for _, a := range at.awaited {
			if !at.has(a.sequence) {
				n++
			}
		}
		if slices.ContainsFunc(at.awaited, isExcused) {
			suspended += n
		} else {
			active += n
		}
	}
	return active, suspended
}

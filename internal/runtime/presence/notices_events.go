package presence

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
)

// Handled describes this release of a consumer.
type Handled struct {
	Events        []string // sorted, so that replicas lock the rows in the same order
	RespectsHolds bool
}

// Announce renews the notices of the events that this release handles, if that is due. Otherwise it
// returns the error of the previous renewal. It waits for the first renewal: without the notices,
// another release would acknowledge a message that this one has returned to the broker.
func (n *Notices) Announce(ctx context.Context) error {
	n.mu.Lock()
	if time.Since(n.announced) < interval {
		n.mu.Unlock()
		return n.lastError(ctx)
	}
	n.announced = time.Now()
	if n.first == nil {
		n.first = make(chan struct{})
		defer close(n.first)
	}
	n.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	err := n.renewHandled(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = err
	return err
}

// lastError waits for the first announcement, and returns the error of the last one.
func (n *Notices) lastError(ctx context.Context) error {
	select {
	case <-n.first:
	case <-ctx.Done():
		return ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// Reannounce is like Announce, but retries at once after a failure.
func (n *Notices) Reannounce(ctx context.Context) error {
	n.mu.Lock()
	if n.err != nil {
		n.announced = time.Time{}
	}
	n.mu.Unlock()
	return n.Announce(ctx)
}

func (n *Notices) renewHandled(ctx context.Context) error {
	handled, err := n.handled(ctx)
	if err != nil {
		return err
	}
	err = n.transact(ctx, func(tx any) error {
		older := false
		for _, event := range handled.Events {
			count, err := n.increment(ctx, tx, n.key(handles, event))
			if err == nil && handled.RespectsHolds {
				var differs bool
				differs, err = n.mirror(ctx, tx, event, count)
				older = older || differs
			}
			if err != nil {
				return fmt.Errorf("inbox: notify other releases: %w", err)
			}
		}
		if !older {
			return nil
		}
		_, err := n.increment(ctx, tx, n.key(overtakes, ""))
		return err
	})
	n.warnIfDenied(ctx, err)
	return err
}

// mirror renews the notice respects, and reports whether it had fallen behind that of handles.
func (n *Notices) mirror(ctx context.Context, tx any, event string, want int32) (bool, error) {
	key := n.key(respects, event)
	count, err := n.increment(ctx, tx, key)
	if err != nil || count == want {
		return false, err
	}
	_, err = n.store.SetAttempts(ctx, tx,
		consumerstore.SetAttemptsParams{Consumer: key.Consumer, Event: key.Event, Attempts: want})
	return true, err
}

// HoldsIgnored reports whether a process that ignores holds has run within about a minute.
func (n *Notices) HoldsIgnored(ctx context.Context) (bool, error) {
	if err := n.renewHandled(ctx); err != nil {
		return false, err
	}
	age, err := n.age(ctx, n.key(overtakes, ""))
	return age < lease, err
}

// Wanted reports whether a running release handles an event. It also returns how long ago any
// release announced the event, or Absent.
func (n *Notices) Wanted(ctx context.Context, event string) (bool, time.Duration, error) {
	key := n.key(handles, event)
	age, err := n.age(ctx, key)
	if err != nil || age < lease || age >= env.SignTimeout {
		return age < lease, age, err
	}
	pending, err := n.Poll(ctx, uuid.NewSHA1(key.Event, []byte(key.Consumer)), age)
	return pending, age, err
}

// LastSeen returns how long ago any process announced one of the events, to within the lease. It
// reports false if there is no record.
func (n *Notices) LastSeen(ctx context.Context, events []string) (time.Duration, bool, error) {
	ago := Absent
	for _, event := range events {
		age, err := n.age(ctx, n.key(handles, event))
		if err != nil {
			return 0, false, err
		}
		ago = min(ago, age)
		if ago < lease {
			break
		}
	}
	return ago, ago != Absent, nil
}

// ignoreInterval is the time between two renewals of the notice ignores.
const ignoreInterval = time.Hour

// AnnounceIgnored tells releases whose catalogue lacks an event that they may ignore it too.
func (n *Notices) AnnounceIgnored(ctx context.Context, event string) {
	if at, ok := n.ignored.Load(event); !ok || time.Since(at.(time.Time)) > ignoreInterval {
		n.ignored.Store(event, time.Now())
		_ = n.renew(ctx, n.key(ignores, event)) // without the notice, they park the event
	}
}

// Ignored reports whether a release has recently announced that it ignores an event.
func (n *Notices) Ignored(ctx context.Context, event string) (bool, error) {
	age, err := n.age(ctx, n.key(ignores, event))
	return age < 2*ignoreInterval, err
}

// SinceFirstAsked returns the time since the first call for an event. It stores nothing.
func (n *Notices) SinceFirstAsked(event string) time.Duration {
	return n.counts.Unchanged(n.key("", event), 0)
}

package storesuite

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// killing is a handler that never returns. For what has been committed by then, that is the same as
// the end of the process.
func killing[Tx any](calls *int) handlerOf[Tx] {
	return func(context.Context, Tx, *outbox.Message, outboxtest.Event) error {
		*calls++
		runtime.Goexit()
		return nil
	}
}

// lose runs f, which does not return if a handler of killing is called.
func lose(f func()) {
	var process sync.WaitGroup
	process.Go(f)
	process.Wait()
}

// crash runs f, whose handler ends the process while it handles m, and waits for m's claim to end.
func (c *consuming[Tx]) crash(m *outbox.Message, f func()) {
	c.Helper()
	lose(f)
	c.awaitRelease(m.ID)
}

// expectHandled hands m to the inbox once, and expects an outcome. A failure must have an error,
// which must wrap cause unless cause is nil.
func (c *consuming[Tx]) expectHandled(
	ctx context.Context, i *inbox.Inbox[Tx], m *outbox.Message, want inbox.Outcome, cause error,
) {
	c.Helper()
	got, err := i.Handle(ctx, m)
	fails := want == inbox.OutcomeFailed
	if got != want || (err != nil) != fails || cause != nil && !errors.Is(err, cause) {
		c.Errorf("got %v, %v, want %v, %v", got, err, want, cause)
	}
}

// testKiller has a message end the process whenever it is delivered. The first delivery is not
// counted, since none is before it begins.
func (c *consuming[Tx]) testKiller() {
	const most = 3
	calls := 0
	i := c.inbox(inbox.Config{MaxAttempts: most, Batch: 10}, killing[Tx](&calls))
	m, neighbour := thing("k"), thing("l")
	c.crash(m, func() { _, _ = i.Handle(c.Context(), m) })
	again := inbox.ContextWithRedelivery(c.Context())
	for range most {
		c.crash(m, func() { _, _ = i.Handle(again, m) })
	}
	c.expectHandled(again, i, m, inbox.OutcomeParked, nil)
	c.equal("calls", calls, most+1)
	d := c.onlyDead()
	c.equal("attempts", d.Attempts, most)
	c.equal("error", d.Error, inbox.ErrInterrupted.Error())

	c.crash(neighbour, func() { _, _ = i.Handle(again, neighbour) }) // also running at the crash
	healthy := c.inbox(inbox.Config{MaxAttempts: most}, c.effect)
	for _, want := range []inbox.Outcome{inbox.OutcomeApplied, inbox.OutcomeDuplicate} {
		c.expectHandled(again, healthy, neighbour, want, nil)
	}
}

// testBlockingKiller has a message stay with the broker that ends the process, which would deliver
// it every few minutes from then on.
func (c *consuming[Tx]) testBlockingKiller() {
	const most = 2
	calls, config := 0, inbox.Config{MaxAttempts: most, OnFailure: inbox.PolicyBlock}
	i := c.inbox(config, killing[Tx](&calls))
	m, again := thing("k"), inbox.ContextWithRedelivery(c.Context())
	for range most {
		c.crash(m, func() { _, _ = i.Handle(again, m) })
	}
	for range 3 {
		lose(func() {
			c.expectHandled(again, i, m, inbox.OutcomeFailed, inbox.ErrBlocked)
		})
	}
	c.equal("calls", calls, most)
	c.equal("attempts", c.onlyDead().Attempts, most)
	c.replayMessages(consumer, m) // with the next release
	c.must(c.inbox(config, c.effect).Upkeep(c.Context()))
	c.equal("effects", len(c.all()), 1)
	c.expectHandled(again, i, m, inbox.OutcomeDuplicate, nil)
}

// testRedelivered has attempts counted before they begin.
func (c *consuming[Tx]) testRedelivered() {
	m := thing("k")
	again := inbox.ContextWithRedelivery(c.Context())
	config := inbox.Config{MaxAttempts: 2}
	for range 3 { // as at the end of a deploy
		ctx, cancel := context.WithCancel(again)
		i := c.inbox(config, func(context.Context, Tx, *outbox.Message, outboxtest.Event) error {
			cancel()
			return errNoStock
		})
		c.expectHandled(ctx, i, m, inbox.OutcomeFailed, nil)
		c.awaitRelease(m.ID)
	}
	i := c.inbox(config, failing[Tx](errNoStock))
	c.expectHandled(again, i, m, inbox.OutcomeFailed, errNoStock)
	c.expectHandled(again, i, m, inbox.OutcomeParked, nil)
	c.equal("attempts", c.onlyDead().Attempts, 2)

	m, calls := thing("l"), 0
	config.MaxAttempts = math.MaxInt // is no limit that a message reaches
	c.crash(m, func() { _, _ = c.inbox(config, killing[Tx](&calls)).Handle(again, m) })
	c.expectHandled(again, c.inbox(config, c.effect), m, inbox.OutcomeApplied, nil)
}

// testOverlappingAttempts has a message delivered again while an attempt is under way, as when the
// broker has waited for too long, and then the attempt fail.
func (c *consuming[Tx]) testOverlappingAttempts() {
	m, again := thing("k"), inbox.ContextWithRedelivery(c.Context())
	config := inbox.Config{MaxAttempts: 2}
	i := c.inbox(config, func(context.Context, Tx, *outbox.Message, outboxtest.Event) error {
		for range 2 {
			other := c.inbox(config, c.effect)
			c.expectHandled(again, other, m, inbox.OutcomeFailed, inbox.ErrInFlight)
		}
		return errNoStock
	})
	c.expectHandled(again, i, m, inbox.OutcomeFailed, errNoStock)
	c.expectHandled(again, i, m, inbox.OutcomeParked, nil)
}

// testKillingReplay has an operator replay a message that ends the process: it does so once.
func (c *consuming[Tx]) testKillingReplay() {
	m := thing("k")
	c.replayAll(m)
	calls := 0
	for range 3 {
		i := c.inbox(inbox.Config{}, killing[Tx](&calls))
		c.crash(m, func() { _ = i.Upkeep(c.Context()) })
	}
	c.equal("calls", calls, 1)
	c.equal("still to be replayed", c.onlyDead().Replaying, false)
	c.replayMessages(consumer, m)
	var observed replays
	c.must(c.inbox(inbox.Config{}, c.effect).Observe(&observed).Upkeep(c.Context()))
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
	c.equal("replays that were measured", observed, 1)
}

// replays counts measurements of metric.Replayed.
type replays int

func (r *replays) Observe(m metrics.Measurement) {
	if m.Metric == metric.Replayed {
		*r++
	}
}

// testNewEvent has the events of the consumer's own service, and of another one, that the consumer
// does not handle.
func (c *consuming[Tx]) testNewEvent() {
	const service = "outboxgen/conformance"
	event := func(source, name string) *outbox.Message {
		m := thing("k")
		m.Source, m.Type = source, name
		return m
	}
	catalogue := inbox.Catalogue{
		Service: service, Types: []outbox.PayloadType{outbox.PayloadTypeOf[other]()},
		Former: []string{"thing.forgotten"},
	}
	for policy, want := range map[inbox.Policy]inbox.Outcome{
		inbox.PolicyWait: inbox.OutcomeFailed, inbox.PolicyIgnore: inbox.OutcomeIgnored,
		inbox.PolicyPark: inbox.OutcomeParked,
	} {
		i := c.inbox(inbox.Config{Unknown: policy, MaxAttempts: 1, Catalogue: catalogue}, c.effect)
		var wrapped error
		if want == inbox.OutcomeFailed {
			wrapped = inbox.ErrUnknownEvent
		}
		for range 2 {
			c.expectOutcome(i, event(service, "thing.invented"), want, wrapped)
		}
		for _, m := range []*outbox.Message{
			event(service, "other.happened"), event(service, "thing.forgotten"),
			event("somebody/else", "thing.invented"), event("", "thing.invented"),
		} {
			c.expectOutcome(i, m, inbox.OutcomeIgnored, nil)
		}
	}
	c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 2)
}

// other is an event that the tests' consumer does not handle.
type other struct{ outboxtest.Event }

// EventType implements outbox.Event.
func (other) EventType() outbox.EventType {
	return outbox.EventType{Name: "other.happened", Version: 1, Topic: "things"}
}

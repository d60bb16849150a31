package storesuite

import (
	"context"
	"runtime"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// replayAll parks messages and requests their replay.
func (c *consuming[Tx]) replayAll(messages ...*outbox.Message) {
	c.park(messages...)
	c.replayMessages(consumer, messages...)
}

func (c *consuming[Tx]) testFailedReplayOrder() {
	c.park(body("k", "never replayed"))
	first, second := body("k", "bad"), body("k", "bad")
	c.replayAll(first, body("k", "1"), second, body("k", "2"), body("other", "0"))
	w := c.waiter(inbox.Config{}, inbox.RetryConfig{})
	w.expect("0")
	w.deliver(0, body("k", "new"))
	w.expect("0 new")

	_, err := parts.Of(c.InboxHarness.Store).Inbox.ParkWaitingMessages(c.Context(),
		consumerstore.WaitingMessagesParams{
			Numbers: []int64{c.stored(inboxstore.StateDead)[1].Number},
		})
	c.must(err)
	w.expect("0 new 1")
	w.fixed = true
	w.expect("0 new 1")
	c.replayMessages(consumer, second)
	w.expect("0 new 1 bad 2")
	c.equal("still parked", len(c.stored(inboxstore.StateDead)), 2)
}

// crashReplays runs Upkeep as a series of processes would, and checks the payloads that the
// handler received. The payload "crash" ends the given number of processes.
func (c *consuming[Tx]) crashReplays(crashes int, want string) {
	c.Helper()
	var calls []string
	// A round is wasted if the server has not yet released a crashed process's locks.
	for round := 0; round < 5 || round < 500 && len(calls) < len(strings.Fields(want)); round++ {
		i := c.routing(func(_ context.Context, _ Tx, m *outbox.Message) error {
			if calls = append(calls, string(m.Payload)); string(m.Payload) == "crash" {
				if crashes--; crashes >= 0 {
					runtime.Goexit()
				}
			}
			return nil
		})
		lose(func() {
			for range 3 {
				if err := i.Upkeep(c.Context()); err != nil {
					c.Errorf("upkeep: %v", err)
				}
			}
		})
	}
	c.equal("calls", strings.Join(calls, " "), want)
}

func (c *consuming[Tx]) testInterruptedReplay() {
	c.replayAll(body("k", "crash"), body("k", "1"))
	c.crashReplays(1, "crash crash 1")

	killer := body("k", "crash")
	c.replayAll(killer, body("k", "1"), body("other", "0"))
	c.crashReplays(9, "crash 0 crash crash")
	c.replayMessages(consumer, killer)
	c.crashReplays(1, "crash crash 1")
	c.equal("dead messages", len(c.stored(inboxstore.StateAny)), 0)
}

// testSlowReplay has another process watch a replay that is running, and then fails.
func (c *consuming[Tx]) testSlowReplay() {
	c.replayAll(body("k", "0"), body("k", "1"))
	watcher := c.waiter(inbox.Config{}, inbox.RetryConfig{})
	slow := c.routing(func(context.Context, Tx, *outbox.Message) error {
		for range 3 {
			watcher.expect("")
		}
		return errNoStock
	})
	c.must(slow.Upkeep(c.Context()))
	watcher.expect("")
	c.equal("error", c.stored(inboxstore.StateDead)[0].Error, errNoStock.Error())
}

// testWithdrawnReplay has an operator park a replay that a stopping process then releases.
func (c *consuming[Tx]) testWithdrawnReplay() {
	m := body("k", "0")
	c.replayAll(m)
	mark := func(replaying bool) bool {
		r, err := parts.Of(c.InboxHarness.Store).Inbox.MarkReplay(c.Context(),
			consumerstore.MarkReplayParams{
				Consumer: consumer, Event: m.ID, Version: m.Version, Replaying: replaying,
			})
		c.must(err)
		return r.Changed
	}
	c.equal("taken", mark(false), true)
	_, err := parts.Of(c.InboxHarness.Store).Inbox.ParkWaitingMessages(c.Context(),
		consumerstore.WaitingMessagesParams{Numbers: []int64{c.onlyDead().Number}})
	c.must(err)
	c.equal("requested again", mark(true), false)
}

package storesuite

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// parkAll has two consumers give up on seven messages and one.
func (c *consuming[Tx]) parkAll() []*outbox.Message {
	c.Helper()
	var messages []*outbox.Message
	for n := range 7 {
		messages = append(messages, thing(fmt.Sprint("k", n%2)))
	}
	c.park(messages...)
	other := inbox.New("another", c.InboxHarness.Store, map[string]inbox.Route[Tx]{
		"thing.stopped@1": inbox.RouteTo(failing[Tx](errNoStock)),
	}).Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyBlock})
	stopped := thing("k0")
	stopped.Type, stopped.Topic = "thing.stopped", "stops"
	c.expectOutcome(other, stopped, inbox.OutcomeFailed, inbox.ErrBlocked)
	return append(messages, stopped)
}

func (c *consuming[Tx]) testDeadPages() {
	messages := c.parkAll()
	var listed []outbox.ID
	for after := int64(0); ; {
		page := c.dead(inboxstore.ListDeadMessagesParams{After: after, Limit: 3})
		if len(page) == 0 {
			break
		}
		for _, d := range page {
			listed, after = append(listed, d.ID), d.Number
			c.equal("payload", len(d.Payload), 0)
		}
	}
	if want := ids(messages); !slices.Equal(listed, want) {
		c.Errorf("listed %v, want %v", listed, want)
	}
}

func (c *consuming[Tx]) testDeadFilters() {
	messages := c.parkAll()
	all := c.dead(inboxstore.ListDeadMessagesParams{})
	of := func(f storage.Filter) inboxstore.Filter { return inboxstore.Filter{Filter: f} }
	for _, one := range []struct {
		filter inboxstore.Filter
		want   int
	}{
		{inboxstore.Filter{}, 8},
		{inboxstore.Filter{Consumer: consumer}, 7},
		{inboxstore.Filter{Consumer: "another"}, 1},
		{of(storage.Filter{Type: "thing.happened"}), 7},
		{of(storage.Filter{Type: "thing.happened", Version: 2}), 0},
		{of(storage.Filter{Topic: "stops"}), 1},
		{of(storage.Filter{Key: "k0"}), 5},
		{of(storage.Filter{Key: "k2"}), 0},
		{inboxstore.Filter{
			Key: "k0", Type: "thing.happened", Consumer: consumer,
		}, 4},
		{of(storage.Filter{IDs: []outbox.ID{messages[7].ID, messages[1].ID, uuid.New()}}), 2},
		{inboxstore.Filter{
			IDs: []outbox.ID{messages[7].ID}, Consumer: consumer,
		}, 0},
		{of(storage.Filter{Error: "no s"}), 8},
		{of(storage.Filter{Error: "%"}), 0},
		{of(storage.Filter{ErrorParts: []string{"no", "s"}}), 8},
		{of(storage.Filter{ErrorParts: []string{"no s", "no s"}}), 0},
		{of(storage.Filter{Before: all[0].DiedAt}), 0},
		{of(storage.Filter{Since: all[0].DiedAt, Before: all[7].DiedAt.Add(time.Second)}), 8},
		{of(storage.Filter{Since: all[7].DiedAt.Add(time.Second)}), 0},
	} {
		name := fmt.Sprintf("messages of %q", one.filter)
		c.equal(name, len(c.dead(inboxstore.ListDeadMessagesParams{Filter: one.filter})), one.want)
		counted, blocking := c.countDead(consumerstore.CountDeadMessagesParams{Filter: one.filter})
		c.equal(name+", counted", counted, one.want)
		if one.want == 8 {
			c.equal(name+", blocking", blocking, 1)
		}
	}
	counted, _ := c.countDead(consumerstore.CountDeadMessagesParams{Limit: 3})
	c.equal("counted up to a limit", counted, 3)

	// A consumer's own lookups have another query. The last id is another consumer's.
	lookup := inboxstore.Filter{
		Consumer: consumer, State: inboxstore.StateAny,
		IDs: []outbox.ID{all[4].ID, all[1].ID, all[4].ID, all[2].ID, all[7].ID},
	}
	for limit, want := range map[int][]inboxstore.DeadMessage{
		9: {all[1], all[2], all[4]}, 2: {all[1], all[2]},
	} {
		found := c.dead(inboxstore.ListDeadMessagesParams{Filter: lookup, Limit: limit})
		c.equal("messages of some events", fmt.Sprint(found), fmt.Sprint(want))
	}
}

func (c *consuming[Tx]) countDead(
	p consumerstore.CountDeadMessagesParams,
) (messages, blocking int) {
	c.Helper()
	r, err := parts.Of(c.InboxHarness.Store).Inbox.CountDeadMessages(c.Context(), p)
	c.must(err)
	for _, count := range r.Counts {
		messages, blocking = messages+count.Messages, blocking+count.Blocking
		if count.Oldest.IsZero() || count.Version != 1 {
			c.Errorf("got %+v, want a version and the time of the oldest message", count)
		}
	}
	return messages, blocking
}

func (c *consuming[Tx]) testDeadNumbers() {
	c.parkAll()
	all := c.dead(inboxstore.ListDeadMessagesParams{})
	replayed, err := parts.Of(c.InboxHarness.Store).Inbox.ReplayDeadMessages(c.Context(),
		inboxstore.ReplayDeadMessagesParams{Numbers: []int64{all[0].Number, all[7].Number}})
	c.must(err)
	c.equal("replayed", replayed.Replaying, 2)
	discarded, err := parts.Of(c.InboxHarness.Store).Inbox.DiscardDeadMessages(c.Context(),
		inboxstore.DiscardDeadMessagesParams{Numbers: []int64{all[1].Number, all[7].Number, -1}})
	c.must(err)
	c.equal("discarded", discarded.Discarded, 2)
	c.claim(consumer, all[1].ID, consumerstore.ClaimDuplicate, nil)
	c.claim("another", all[7].ID, consumerstore.ClaimDuplicate, nil)
	left := c.dead(inboxstore.ListDeadMessagesParams{})
	c.equal("what is still dead", len(left), 6)
	c.equal("to be replayed", left[0].Replaying && !left[1].Replaying, true)
}

// testOnlyFor has a consumer fill a gap.
func (c *consuming[Tx]) testOnlyFor() {
	applied, missed := thing("k"), thing("k")
	i := c.inbox(inbox.Config{}, c.effect)
	c.expectOutcome(i, applied, inbox.OutcomeApplied, nil)
	for _, m := range []*outbox.Message{applied, missed} {
		m.OnlyFor = "another"
		c.expectOutcome(i, m, inbox.OutcomeIgnored, nil)
		m.OnlyFor = consumer
	}
	c.expectOutcome(i, applied, inbox.OutcomeDuplicate, nil)
	c.expectOutcome(i, missed, inbox.OutcomeApplied, nil)
	c.expectOutcome(i, missed, inbox.OutcomeDuplicate, nil)
	c.equal("effects", len(c.all()), 2)
}

// testAppliedAgain has a consumer fail on an event that it is to apply again, by itself and in a
// batch.
func (c *consuming[Tx]) testAppliedAgain() {
	for n, config := range []inbox.Config{{MaxAttempts: 1}, {MaxAttempts: 1, Batch: 10}} {
		m := thing("k")
		fine, bad := c.inbox(config, c.effect), c.inbox(config, failing[Tx](errNoStock))
		c.expectOutcome(fine, m, inbox.OutcomeApplied, nil)
		m.OnlyFor, m.ReplayID = consumer, uuid.New()
		c.expectOutcome(bad, m, inbox.OutcomeParked, nil)
		c.equal("the id of the replay", c.onlyDead().ReplayID, m.ReplayID)
		c.replayMessages(consumer, m)
		c.must(fine.Upkeep(c.Context()))
		c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
		c.expectOutcome(fine, m, inbox.OutcomeDuplicate, nil)
		c.equal("effects", len(c.all()), 3*n+2)

		m.ReplayID = uuid.New() // the next replay, which an operator discards
		c.expectOutcome(bad, m, inbox.OutcomeParked, nil)
		_, err := parts.Of(c.InboxHarness.Store).Inbox.DiscardDeadMessages(c.Context(),
			inboxstore.DiscardDeadMessagesParams{Consumer: consumer, IDs: []outbox.ID{m.ID}})
		c.must(err)
		c.expectOutcome(fine, m, inbox.OutcomeDuplicate, nil)
		m.ReplayID = uuid.New()
		c.expectOutcome(fine, m, inbox.OutcomeApplied, nil)
	}
}

// testAgainWhileDead has a consumer give up on an event, which is then published again for it to be
// applied again. Whoever replays the dead message later must not repeat that.
func (c *consuming[Tx]) testAgainWhileDead() {
	for n, config := range []inbox.Config{{}, {Batch: 10}} {
		m := thing("k")
		c.park(m)
		again := *m
		again.OnlyFor, again.ReplayID = consumer, uuid.New()
		i := c.inbox(config, c.effect)
		c.expectOutcome(i, &again, inbox.OutcomeApplied, nil)
		c.expectOutcome(i, &again, inbox.OutcomeDuplicate, nil)
		c.replayMessages(consumer, m)
		c.must(i.Upkeep(c.Context()))
		c.equal("effects", len(c.all()), n+1)
		c.equal("dead messages", len(c.dead(inboxstore.ListDeadMessagesParams{})), 0)
	}
}

func (c *consuming[Tx]) testCountHandled() {
	for range 3 {
		c.claim(consumer, uuid.New(), consumerstore.ClaimFresh, nil)
	}
	c.claim("another", uuid.New(), consumerstore.ClaimFresh, nil)
	count := func(retention time.Duration) string {
		r, err := parts.Of(c.InboxHarness.Store).Inbox.CountHandled(c.Context(),
			consumerstore.CountHandledParams{Retention: retention})
		c.must(err)
		return fmt.Sprint(r.Counts)
	}
	c.equal("handled an hour ago", count(time.Hour), fmt.Sprintf("[{another 0} {%s 0}]", consumer))
	eventually.True(c, "all were handled a moment ago", func() bool {
		return count(time.Microsecond) == fmt.Sprintf("[{another 1} {%s 3}]", consumer)
	})
}

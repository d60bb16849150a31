package storesuite

import (
	"context"
	"fmt"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

// recording records the events that its inbox applies.
type recording struct {
	inbox.Handler
	applied *outboxtest.RecordingPublisher
}

func (r recording) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	outcome, err := r.Handler.Handle(ctx, m)
	if outcome == inbox.OutcomeApplied {
		err = r.applied.Publish(ctx, m)
	}
	return outcome, err
}

// testWithoutBroker has a relay hand events to two consumers in its own process, on its own
// database. The first consumer fails once for each event, and causes another event.
func (c *consuming[Tx]) testWithoutBroker() {
	const entities, each = 10, 10
	var tried sync.Map
	stock := func(ctx context.Context, tx Tx, m *outbox.Message, e outboxtest.Event) error {
		if m.CausationID != (outbox.ID{}) {
			return nil
		}
		e.Entity = "reserved for " + e.Entity
		_, err := c.Enqueue(ctx, tx, e, outbox.WithCausation(m.ID))
		if _, again := tried.LoadOrStore(m.ID, true); !again {
			return errRollback
		}
		return err
	}
	mail := func(context.Context, Tx, *outbox.Message, outboxtest.Event) error { return nil }
	var handlers []inbox.Handler
	var applied [2]outboxtest.RecordingPublisher
	for i, route := range []handlerOf[Tx]{stock, mail} {
		handlers = append(handlers, recording{inbox.New(fmt.Sprint("consumer ", i),
			c.InboxHarness.Store,
			map[string]inbox.Route[Tx]{"thing.happened@1": inbox.RouteTo(route)}), &applied[i]})
	}
	config := config()
	_, stop := c.run(c.Outbox, outboxlocal.NewPublisher(
		outboxlocal.PublisherConfig{Logger: config.Logger}, handlers...), config)
	for n := range entities * each {
		c.must(c.inTx(func(ctx context.Context, tx Tx) error {
			e := outboxtest.Event{Entity: fmt.Sprint("entity ", n%entities), N: int64(n)}
			_, err := c.Enqueue(ctx, tx, e)
			return err
		}))
	}
	for i := range applied {
		c.wait(&applied[i], 2*entities*each)
	}
	stop()
	for i := range applied {
		messages := applied[i].Messages()
		c.equal("events that a consumer applied", len(messages), 2*entities*each)
		c.ordered(messages)
	}
	c.equal("events that are left", len(c.all()), 0)
}

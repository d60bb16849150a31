package subscribe

import (
	"context"
	"errors"
	"maps"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/incoming"
	"github.com/outboxgen/outboxgen/runtime/internal/received"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// unreadableHandler is a handler with a dead inbox, such as *inbox.Inbox.
type unreadableHandler interface {
	HandleUnreadable(ctx context.Context, m *outbox.Message, reason error) (inbox.Outcome, error)
}

// admit reports whether a delivery goes to the handler, and adopts it if necessary.
func (s *Subscriber) admit(d *Delivery) bool {
	d.Message, d.Err = s.Recognise(d.Message, d.Err)
	switch {
	case d.Err == nil:
		return true
	case d.Message == nil:
		return false
	case errors.Is(d.Err, cloudevents.ErrForeign):
		return s.config.Adopt != nil && s.adopt(d) || s.admitUnmatched(d)
	default:
		_, ok := s.handler.(unreadableHandler)
		return ok
	}
}

// adopt offers a foreign message to Config.Adopt, and updates d if it is accepted. The key stays,
// since the adapter may have ordered messages by it.
func (s *Subscriber) adopt(d *Delivery) bool {
	adopted := *d.Message
	adopted.Attributes = maps.Clone(adopted.Attributes)
	if !s.config.Adopt(&adopted) {
		return false
	}
	if adopted.ID != d.Message.ID { // the inbox has only ever seen the id that Adopt assigns
		adopted.FormerID = outbox.ID{}
	}
	adopted.Key = d.Message.Key
	adopted.Received = adoptedOriginal(&adopted, d.Message)
	d.Message, d.Err = &adopted, nil
	return true
}

// callHandler passes an admitted delivery to the handler.
func (s *Subscriber) callHandler(ctx context.Context, d *Delivery) (inbox.Outcome, error) {
	if d.Err != nil {
		return s.handler.(unreadableHandler).HandleUnreadable(ctx, d.Message, d.Err)
	}
	if d.handler != nil {
		return d.handler.Handle(ctx, d.Message)
	}
	return s.handler.Handle(ctx, d.Message)
}

// adoptedOriginal returns the value of Received for the event that Config.Adopt made from m.
func adoptedOriginal(event, m *outbox.Message) *received.Original {
	o := *incoming.OriginalOf(m)
	o.Complete, o.Sum = true, ^received.Checksum(event)
	return &o
}

package subscribe

import (
	"context"
	"errors"
	"log/slog"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// enqueueOrRefuse puts a delivery into its lane, or refuses it if it holds no event.
func (s *Subscriber) enqueueOrRefuse(ctx context.Context, l *lanes, d *Delivery) {
	if s.decodeAndAdmit(l.ctx, d) {
		s.budget.measure(d)
		l.add(ctx, d)
		return
	}
	s.refuse(ctx, l, d)
}

// decodeAndAdmit reports whether a delivery goes to the handler, and converts its message if
// necessary. The context is that of Run, so that a shutdown ends the wait for a decoder.
func (s *Subscriber) decodeAndAdmit(ctx context.Context, d *Delivery) bool {
	if err := s.awaitDecoder(ctx, d); err != nil {
		d.Message, d.Err = nil, err
		return false
	}
	defer waits.Watch(ctx, "subscriber loop", s.config.HandleTimeout).Done() // for Config.Adopt
	return s.admit(d) || s.admitForeign(d)
}

// awaitDecoder decodes a delivery, and waits through an outage until running ends. Skipping the
// message could reorder its key, which may be in the body.
func (s *Subscriber) awaitDecoder(running context.Context, d *Delivery) (err error) {
	for failures := 1; ; failures++ {
		if d.Message, err = s.Decode(running, d.Message); err == nil || running.Err() != nil {
			return err
		}
		pause := waits.Backoff(failures, minFetchPause, maxFetchPause)
		s.config.Logger.WarnContext(running, "decoding failed", "error", err, "pause", pause)
		if !waits.Sleep(running, pause) {
			return err
		}
	}
}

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
		return s.adopt(d) || s.admitUnmatched(d)
	default:
		_, ok := s.handler.(unreadableHandler)
		return ok
	}
}

// adopt offers a foreign message to Config.Adopt, and updates d unless Adopt declines it.
func (s *Subscriber) adopt(d *Delivery) bool {
	if s.reader.Adopt == nil {
		return false
	}
	switch adopted, isUnwanted := s.reader.Adopt(d.Message); {
	case adopted != nil:
		d.Message, d.Err = adopted, nil
	case isUnwanted:
		d.Message, d.Err = s.reader.Unwanted(d.Message), nil
	}
	return d.Err == nil
}

// admitUnmatched passes on a message that has none of its topic's formats. The inbox ignores a
// type that no running release handles, and parks a message without a type.
func (s *Subscriber) admitUnmatched(d *Delivery) bool {
	m, err := s.reader.Unmatched(d.Message)
	if m == nil {
		return false
	}
	d.Message, d.Err = m, err
	return s.admit(d)
}

// admitForeign passes on a message that is no event, so that the inbox parks it.
func (s *Subscriber) admitForeign(d *Delivery) bool {
	_, canPark := s.handler.(unreadableHandler)
	if !canPark || d.Message == nil || !errors.Is(d.Err, cloudevents.ErrForeign) {
		return false
	}
	d.Message, d.Err = s.reader.Unrecognised(d.Message)
	return true
}

// refuse rejects a foreign message, and leaves a malformed one with the broker.
func (s *Subscriber) refuse(ctx context.Context, l *lanes, d *Delivery) {
	if errors.Is(d.Err, incoming.ErrUnavailable) { // the run has ended
		l.release(ctx, d)
		return
	}
	log := s.recordUnreadable(ctx, d)
	if errors.Is(d.Err, cloudevents.ErrForeign) {
		logFailure(ctx, log, d.Reject(ctx, "no event of an outbox"))
		return
	}
	s.failing.in(ctx).Add(failureKey(d), s.config.MaxRetryDelay)
	logFailure(ctx, log, l.nack(ctx, d, s.config.MaxRetryDelay))
}

// recordUnreadable counts and logs a delivery that was not admitted, and returns its logger.
func (s *Subscriber) recordUnreadable(ctx context.Context, d *Delivery) *slog.Logger {
	log := s.config.Logger.With("topic", d.Topic, "sequence", d.Sequence, "error", d.Err)
	if errors.Is(d.Err, cloudevents.ErrForeign) {
		s.counts.foreign.Add(1)
		if s.consumer != "" {
			env.From(ctx).CountIgnored(env.Ignored{
				Consumer: s.consumer, Topic: d.Topic, Type: "(rejected: not an outbox event)",
			})
		}
		log.WarnContext(ctx, "rejected a message that is no event of an outbox")
		return log
	}
	s.counts.malformed.Add(1)
	log.ErrorContext(ctx, "an event cannot be read", "attempt", d.Attempt)
	return log
}

// A Decoder returns a message's body, m.Payload, as JSON. It is called concurrently for every
// message of its topic, before the event is identified, and again for a replay. For a tombstone, it
// is called only if the key has a schema registry's framing, and m.Payload is then the key.
// It may add to m.Attributes, but must not otherwise modify m. Its errors must not quote m.
//
// After an outbox.Permanent error or a panic, the message is parked with its original bytes, unless
// its headers show that the consumer ignores it. Any other error is an outage: nothing is parked,
// no attempt is counted, and later messages of the partition or queue wait.
type Decoder = func(ctx context.Context, m *outbox.Message) ([]byte, error)

func newReader(consumer inbox.Config, config Config) incoming.Reader {
	r := incoming.New(consumer.Topics, consumer.Formats, consumer.Catalogue.Types)
	r.Decoders, r.FormerTopics = config.Decoders, config.FormerTopics
	if config.Adopt != nil {
		r.Adopt = adopter{config.Adopt, consumer.Propagate}.offer
	}
	return r
}

// Decode applies the topic's Decoder, if any, to the result of cloudevents.Binding.DecodeRecord. An
// error is an outage. A Subscriber does this itself; an adapter calls it only before Recognise.
func (s *Subscriber) Decode(ctx context.Context, m *outbox.Message) (*outbox.Message, error) {
	decoded, err := s.reader.Decode(ctx, m)
	if m != nil {
		s.failing.noteDecoding(ctx, m.Payload, err)
	}
	return decoded, err
}

// Recognise takes the results of cloudevents.Binding.DecodeRecord, and converts a foreign message
// that has one of the consumer's formats. A Subscriber does this itself; an adapter calls it only
// if it needs the event's key earlier. It leaves a message unchanged that still needs Decode.
func (s *Subscriber) Recognise(m *outbox.Message, err error) (*outbox.Message, error) {
	return s.reader.Identify(m, err)
}

// KeyScheme identifies the rules by which Recognise assigns keys on a topic. It is empty if there
// are none. An adapter that stores progress by key must not use progress from another scheme.
func (s *Subscriber) KeyScheme(topic string) string { return s.reader.KeyScheme(topic) }

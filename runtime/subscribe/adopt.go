package subscribe

import (
	"maps"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Ignore marks a message as unwanted, so that it is acknowledged instead of parked. Call it from
// Config.Adopt, as "return subscribe.Ignore(m)". It returns false.
func Ignore(m *outbox.Message) bool {
	m.Type = external.Unwanted
	return false
}

// adopter applies Config.Adopt.
type adopter struct {
	adopt      func(*outbox.Message) bool
	propagated []string // the names of the headers that the catalogue propagates
}

// offer implements incoming.Reader.Adopt. The key stays, since the adapter may have ordered
// messages by it.
func (a adopter) offer(m *outbox.Message) (_ *outbox.Message, isUnwanted bool) {
	adopted := *m
	adopted.Attributes = maps.Clone(m.Attributes)
	adopted.Headers = maps.Clone(m.Headers)
	isAccepted := a.adopt(&adopted)
	if isUnwanted := adopted.Type == external.Unwanted; isUnwanted || !isAccepted {
		return nil, isUnwanted
	}

	for _, name := range a.propagated { // the sender could name any tenant
		if adopted.Headers[name] == m.Headers[name] {
			delete(adopted.Headers, name)
		}
	}
	if adopted.ID != m.ID { // the inbox has only ever seen the id that Adopt assigns
		adopted.FormerID = outbox.ID{}
	}
	adopted.Key = m.Key

	original := *incoming.OriginalOf(m)
	original.Complete, original.Sum = true, ^received.Checksum(&adopted)
	adopted.Received = &original
	return &adopted, false
}

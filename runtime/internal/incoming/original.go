package incoming

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/internal/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Original is a message before Decode and Identify, and a record of their work. It is the value of
// outbox.Message.Received, and is not modified once it is there.
type Original struct {
	message    outbox.Message
	decoded    bool  // a decoder was called
	failure    error // the decoder's permanent error
	identified bool
	complete   bool   // every part of the event was found
	sharedID   bool   // other events may have the same former id
	sum        uint32 // the checksum of the result
}

// OriginalOf returns m's original, or nil if m is as it was sent.
func OriginalOf(m *outbox.Message) *Original {
	o, _ := m.Received.(*Original)
	return o
}

// Body returns the bytes that arrived.
func (o *Original) Body() []byte { return o.message.Payload }

// WithBody returns a copy with another body, so that the bytes can wait outside memory.
func (o Original) WithBody(body []byte) *Original {
	o.message.Payload = body
	return &o
}

// SharesFormerID reports whether other events may have the same former id as m.
func SharesFormerID(m *outbox.Message) bool {
	o := OriginalOf(m)
	return o != nil && o.sharedID
}

// Adopted returns the value of Received for the event that subscribe.Config.Adopt made from m.
func Adopted(event, m *outbox.Message) *Original {
	o := *OriginalOf(m)
	o.complete, o.sum = true, ^checksum(event)
	return &o
}

// checksum reveals whether the program has changed an event, for example in a wrapper of its inbox.
// A replay does not pass through that code, so it must not read such a message again.
func checksum(m *outbox.Message) uint32 {
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, m.ID, m.Type, m.Version, m.Key))
	return crc32.Update(sum, crc32.IEEETable, m.Payload)
}

// Stored is the form of an Original in the dead inbox, whose row has the topic and the headers. Its
// JSON is a stored format.
type Stored struct {
	ID         outbox.ID   `json:"id"`
	FormerID   outbox.ID   `json:"former_id,omitzero"`
	Texts      [4][]byte   `json:"texts"` // in the order of texts
	Version    int32       `json:"version,omitzero"`
	Attributes [][2][]byte `json:"attributes"`
	Body       []byte      `json:"body,omitempty"`
	IsPayload  bool        `json:"is_payload,omitzero"` // the row's payload is the body
	Decoded    bool        `json:"decoded,omitzero"`
	Complete   bool        `json:"complete,omitzero"`
	Changed    bool        `json:"changed,omitzero"`
	SharedID   bool        `json:"shared_id,omitzero"`
}

// maxStoredBody keeps the encoded original within MySQL's column of 16 MiB.
const maxStoredBody = 8 << 20

func texts(m *outbox.Message) [4]*string {
	return [...]*string{&m.Type, &m.Source, &m.Key, &m.ContentType}
}

// Store returns the stored form of m's original, or nil.
func Store(m *outbox.Message) *Stored {
	o := OriginalOf(m)
	if o == nil {
		return nil
	}
	s := &Stored{
		ID: o.message.ID, FormerID: o.message.FormerID, Version: o.message.Version,
		IsPayload: bytes.Equal(o.Body(), m.Payload), Decoded: o.decoded, Complete: o.complete,
		Changed: o.sum != checksum(m), SharedID: o.sharedID,
	}
	switch {
	case s.IsPayload:
	case len(o.Body()) > maxStoredBody:
		s.Changed = true
	default:
		s.Body = o.Body()
	}
	for n, text := range texts(&o.message) {
		s.Texts[n] = []byte(*text)
	}
	for name, value := range o.message.Attributes {
		s.Attributes = append(s.Attributes, [2][]byte{[]byte(name), []byte(value)})
	}
	return s
}

// Restore gives m, which was read from the dead inbox, its original. It accepts a nil receiver.
func (s *Stored) Restore(m *outbox.Message) {
	if s == nil {
		return
	}
	o := &Original{
		message: outbox.Message{
			ID: s.ID, FormerID: s.FormerID, Version: s.Version, Payload: s.Body,
		},
		decoded: s.Decoded, identified: true, complete: s.Complete, sharedID: s.SharedID,
		sum: checksum(m),
	}
	if s.IsPayload {
		o.message.Payload = m.Payload
	}
	if s.Changed {
		o.sum = ^o.sum
	}
	for n, text := range texts(&o.message) {
		*text = string(s.Texts[n])
	}
	if s.Attributes != nil {
		o.message.Attributes = map[string]string{}
	}
	for _, a := range s.Attributes {
		o.message.Attributes[string(a[0])] = string(a[1])
	}
	m.Received = o
}

// Reread returns the event in a dead message, according to the current formats and the subscriber
// in ctx. The error wraps ErrUnavailable, or else external.ErrUnreadable.
func (r Reader) Reread(ctx context.Context, dead *outbox.Message) (*outbox.Message, error) {
	r.useSubscriber(ctx)
	// An event of a topic that the consumer has dropped must not become that of its last topic.
	isEvent := func(f Format) bool { return f.name() == dead.Type }
	if dead.Type != external.Untyped && !slices.ContainsFunc(r.all, isEvent) {
		r.oneTopic, r.isDropped = false, true
	}
	o := OriginalOf(dead)
	switch {
	case o == nil && r.Decoders[dead.Topic] != nil && !json.Valid(dead.Payload):
		o = &Original{message: *dead} // a release without the decoder parked it
	case o == nil:
		return dead, nil
	case o.complete && !r.canRepeat(dead, o):
		return dead, nil
	case o.decoded && r.Decoders[dead.Topic] == nil && o.message.Type != "":
		return nil, unreadable(errors.New("this process has no decoder for its topic"))
	}
	m, err := r.Decode(ctx, o.restoredFrom(dead))
	if err != nil {
		return nil, err
	}
	if m.Type == "" {
		err = cloudevents.ErrForeign
		if m.Attributes == nil { // Identify marks a former topic there
			m.Attributes = map[string]string{}
		}
	}
	if m, err = r.Identify(m, err); !errors.Is(err, cloudevents.ErrForeign) {
		return m, err
	}
	_, err = r.Unmatched(m)
	return nil, cmp.Or(err, unreadable(errors.New("the consumer does not handle its type")))
}

// canRepeat reports whether this process has everything that produced a complete event.
func (r *Reader) canRepeat(dead *outbox.Message, o *Original) bool {
	all, known := r.Formats(dead.Topic)
	moved := slices.ContainsFunc(r.all, func(f Format) bool {
		return f.Event == dead.TypeName() && f.Topic != dead.Topic &&
			(known || !f.isTyped() && !r.oneTopic && !namesNoTopic(o.restoredFrom(dead)))
	})
	return o.sum == checksum(dead) && !moved && (len(all) > 0 || o.message.Type != "") &&
		(!o.decoded || r.Decoders[dead.Topic] != nil)
}

func (o *Original) restoredFrom(dead *outbox.Message) *outbox.Message {
	m, was := *dead, o.message
	m.ID, m.FormerID, m.Version = was.ID, was.FormerID, was.Version
	m.Payload, m.Attributes, m.Received = was.Payload, was.Attributes, nil
	for n, text := range texts(&m) {
		*text = *texts(&was)[n]
	}
	return &m
}

// HoldsBody reports whether a dead message from a release that stored no originals has the whole
// body in place of its payload. Only its error shows that.
func HoldsBody(dead *outbox.Message, failure string) bool {
	return dead.Received == nil && (dead.Type == external.Untyped ||
		strings.Contains(failure, external.ErrUnreadable.Error()+": body"))
}

// RereadBody is Reread for a message for which HoldsBody is true. Its attributes are lost, so a
// known event keeps its id and key.
func (r Reader) RereadBody(ctx context.Context, dead *outbox.Message) (*outbox.Message, error) {
	m := *dead
	if m.Type == external.Untyped {
		o := &Original{message: m}
		o.message.Type, o.message.Version = "", 0
		m.Received = o
		return r.Reread(ctx, &m)
	}
	r.useSubscriber(ctx)
	decoded, err := r.Decode(ctx, &m)
	if err != nil {
		return nil, err
	}
	err = errors.New("the event has no format")
	isEvent := func(f Format) bool { return f.Event == m.TypeName() }
	if n := slices.IndexFunc(r.all, isEvent); n >= 0 {
		err = r.setPayload(&m, placesOf(decoded, OriginalOf(decoded)), &r.all[n])
	}
	if err != nil {
		return nil, unreadable(err)
	}
	return &m, nil
}

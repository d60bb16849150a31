// Package received keeps a message as the broker delivered it, both in memory and in the dead
// inbox, so that a replay can read the message again.
package received

import (
	"fmt"
	"hash/crc32"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Original is a message before an incoming.Reader decoded and identified it, and a record of that
// work. It is the value of outbox.Message.Received, and is not modified once it is there.
type Original struct {
	Message    outbox.Message
	Decoded    bool  // a decoder was called
	Failure    error // the decoder's permanent error
	Identified bool
	Complete   bool   // every part of the event was found
	SharedID   bool   // other events may have the same former id
	Sum        uint32 // the checksum of the result
}

// Body returns the bytes that arrived.
func (o *Original) Body() []byte { return o.Message.Payload }

// Checksum reveals whether the program has changed an event, for example in a wrapper of its inbox.
// A replay does not pass through that code, so it must not read such a message again.
func Checksum(m *outbox.Message) uint32 {
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, m.ID, m.Type, m.Version, m.Key))
	return crc32.Update(sum, crc32.IEEETable, m.Payload)
}

// Stored is the form of an Original in the dead inbox, whose row has the topic and the headers. Its
// JSON is a stored format.
type Stored struct {
	ID         storage.ID  `json:"id"`
	FormerID   storage.ID  `json:"former_id,omitzero"`
	Texts      [4][]byte   `json:"texts"` // in the order of Texts
	Version    int32       `json:"version,omitzero"`
	Attributes [][2][]byte `json:"attributes"`
	Body       []byte      `json:"body,omitempty"`
	IsPayload  bool        `json:"is_payload,omitzero"` // the row's payload is the body
	Decoded    bool        `json:"decoded,omitzero"`
	Complete   bool        `json:"complete,omitzero"`
	Changed    bool        `json:"changed,omitzero"`
	SharedID   bool        `json:"shared_id,omitzero"`
}

// Texts returns the fields of a message that Stored.Texts holds.
func Texts(m *outbox.Message) [4]*string {
	return [...]*string{&m.Type, &m.Source, &m.Key, &m.ContentType}
}

// Restore gives m, which was read from the dead inbox, its original. It accepts a nil receiver.
func (s *Stored) Restore(m *outbox.Message) {
	if s == nil {
		return
	}
	o := &Original{
		Message: outbox.Message{
			ID: s.ID, FormerID: s.FormerID, Version: s.Version, Payload: s.Body,
		},
		Decoded: s.Decoded, Identified: true, Complete: s.Complete, SharedID: s.SharedID,
		Sum: Checksum(m),
	}
	if s.IsPayload {
		o.Message.Payload = m.Payload
	}
	if s.Changed {
		o.Sum = ^o.Sum
	}
	for n, text := range Texts(&o.Message) {
		*text = string(s.Texts[n])
	}
	if s.Attributes != nil {
		o.Message.Attributes = map[string]string{}
	}
	for _, a := range s.Attributes {
		o.Message.Attributes[string(a[0])] = string(a[1])
	}
	m.Received = o
}

package incoming

import (
	"bytes"

	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// maxStoredBody keeps the encoded original within MySQL's column of 16 MiB.
const maxStoredBody = 8 << 20

// StoredOriginal returns the stored form of m's original, or nil.
func StoredOriginal(m *outbox.Message) *received.Stored {
	o := OriginalOf(m)
	if o == nil {
		return nil
	}
	s := &received.Stored{
		ID: o.Message.ID, FormerID: o.Message.FormerID, Version: o.Message.Version,
		IsPayload: bytes.Equal(o.Body(), m.Payload), Decoded: o.Decoded, Complete: o.Complete,
		Changed: o.Sum != received.Checksum(m), SharedID: o.SharedID,
	}
	switch {
	case s.IsPayload:
	case len(o.Body()) > maxStoredBody:
		s.Changed = true
	default:
		s.Body = o.Body()
	}
	for n, text := range received.Texts(&o.Message) {
		s.Texts[n] = []byte(*text)
	}
	for name, value := range o.Message.Attributes {
		s.Attributes = append(s.Attributes, [2][]byte{[]byte(name), []byte(value)})
	}
	return s
}

package main

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (r release) newReader() *incoming.Reader {
	reader := incoming.New[incoming.Format](nil, nil, nil)
	reader.Decoders = map[string]incoming.Decoder{"": r.Decode}
	return &reader
}

// store returns a message as it comes back from the database, after the release has received it and
// has stored it as a waiting message.
func (r release) store(m *outbox.Message) (*outbox.Message, error) {
	reader := r.newReader()
	row, err := reader.Identify(reader.Decode(ctx, m))
	if err != nil {
		return nil, err
	}
	var original *received.Stored
	data, _ := json.Marshal(incoming.StoredOriginal(row))
	err = json.Unmarshal(data, &original)
	row.Received = nil
	original.Restore(row)
	return row, err
}

// handleStored checks that a message that the other release has stored reaches the handler with the
// payload of a delivery.
func (r release) handleStored(m *outbox.Message, other release, delivered []byte) error {
	row, err := other.store(m)
	if err != nil {
		return err
	}
	reader := r.newReader()
	got, err := reader.Refresh(incoming.WithSubscriber(ctx, reader), row)
	if err != nil || !bytes.Equal(got.Payload, delivered) {
		return fmt.Errorf("%T reads a waiting message as %s (error %v), want %s", r.event,
			got.Payload, err, delivered)
	}
	return nil
}

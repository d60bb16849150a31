package outboxtest

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Message returns the message that a broker would deliver for e. It has a new id unless
// outbox.WithID sets one. Its Source is empty; the caller may set it. Message fails and stops the
// test if e is invalid.
func Message(t testing.TB, e outbox.Event, opts ...outbox.EnqueueOption) *outbox.Message {
	t.Helper()
	rows, err := outbox.Encode(t.Context(), 1, []outbox.Event{e}, opts...)
	if err != nil {
		t.Fatalf("outboxtest: invalid event: %v", err)
	}
	m, err := messageOf(rows[0], time.Now())
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	return &m
}

// messageOf returns what is published of a row.
func messageOf(r outbox.Row, created time.Time) (outbox.Message, error) {
	m := outbox.Message{
		ID: r.ID, Type: r.Type, Version: r.Version, Topic: r.Topic, Key: r.Key,
		Payload: r.Payload, ContentType: r.ContentType, CausationID: r.CausationID,
		CreatedAt: created,
	}
	if r.Headers == nil {
		return m, nil
	}
	return m, json.Unmarshal(r.Headers, &m.Headers)
}

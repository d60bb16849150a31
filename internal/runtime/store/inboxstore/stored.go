package inboxstore

import (
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Restore puts back Received, and the key that the broker delivered if the database could not hold
// it. Stores call it on the messages that they read. Other substitutes remain until a replay.
func (d *DeadMessage) Restore() {
	delivered := received.Delivered(d.Message)
	d.Key, d.Received = delivered.Key, delivered.Received
}

// Stored returns the filter with its values as the database holds them. Stores call it.
func (f Filter) Stored() Filter {
	f.Key = received.StoredKey(f.Key)
	f.Type, f.Topic = storage.Text(f.Type), storage.Text(f.Topic)
	return f
}

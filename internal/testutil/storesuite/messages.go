package storesuite

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Topic is the topic of the suites' events.
const Topic = "things.happened"

func message(key string) *outbox.Message { return body(key, `{"entity":"a"}`) }

func body(key, payload string) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "thing.happened", Version: 1, Source: "outboxgen/conformance",
		Topic: Topic, Key: key, Payload: []byte(payload), ContentType: eventstore.ContentType,
		CreatedAt: time.Now().UTC().Truncate(time.Microsecond),
	}
}

// pause paces a workload. It returns early if ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

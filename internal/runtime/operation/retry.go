package operation

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// Retry says when a message's key is tried again. It is zero if no retry is planned.
type Retry struct {
	At       time.Time
	IsBehind bool // the retry starts with an earlier message of the key
}

// HoldingConsumers returns the catalogue's consumers that never retry a message after giving up on
// it, and keep its key waiting for an operator.
func HoldingConsumers(o *parts.Store) map[string]bool {
	holding := map[string]bool{}
	for _, c := range declared.Consumers(o) {
		if c.Inbox != nil {
			config := c.Inbox.Config()
			holding[c.Name] = config.HoldsKeys()
		}
	}
	return holding
}

// retryCandidates selects the failing messages that their consumers would retry.
func retryCandidates(ctx context.Context, o *parts.Store, s Selection) ([]Row, error) {
	holding := HoldingConsumers(o)
	isRetried := func(m inboxstore.DeadMessage) bool {
		return m.Blocking && m.Error != "" && (m.Waiting() || !holding[m.Consumer])
	}
	return unkeyed(heldMessages(isRetried))(ctx, o, s)
}

// ReadRetry finds the next retry of a message that holds its key, or that waits behind another.
func ReadRetry(ctx context.Context, o *parts.Store, d *inboxstore.DeadMessage) (Retry, error) {
	store := o.Inbox
	if store == nil || !d.Blocking {
		return Retry{}, nil
	}

	// Only a running consumer knows whether its transport orders keys within each topic.
	for _, isByTopic := range []bool{true, false} {
		hold, _ := received.HoldOf(&d.Message, isByTopic)
		head, at, err := store.ReadRetry(ctx, d.Consumer, hold)
		if handlertx.IsDenied(err) { // the role may still see the rest of the message
			break
		}
		if err != nil || head != 0 {
			return Retry{At: at.UTC(), IsBehind: head < d.Number}, err
		}
	}
	return Retry{}, nil
}

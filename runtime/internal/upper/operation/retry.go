package operation

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/store/received"
	"github.com/outboxgen/outboxgen/internal/store/storage"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/contract"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

// Retry says when a message's key is tried again. It is zero if no retry is planned.
type Retry struct {
	At       time.Time
	IsBehind bool // the retry starts with an earlier message of the key
}

// ReadRetry finds the next retry of a message that holds its key, or that waits behind another.
func ReadRetry(ctx context.Context, o storage.Operator, d *inbox.DeadMessage) (Retry, error) {
	store := contract.Of(o).Retries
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

package consumerstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// LoneMessages has the statements with which an inbox retries and replays many keys together.
type LoneMessages interface {
	// ReadLoneMessages returns the lone messages among those with the given numbers. It leaves out
	// the payloads that exceed maxPayload.
	ReadLoneMessages(
		ctx context.Context, tx any, numbers []int64, maxPayload int,
	) ([]inboxstore.DeadMessage, error)
	// LockHolds locks and returns those of the holds that exist and are not locked already.
	LockHolds(
		ctx context.Context, tx any, consumer string, ids []storage.ID,
	) ([]Hold, error)
	// LeaseHolds makes locked holds due after d, and raises their Failures to at least one.
	LeaseHolds(ctx context.Context, tx any, consumer string, ids []storage.ID,
		d time.Duration) error
	// DeleteHolds deletes locked holds.
	DeleteHolds(ctx context.Context, tx any, consumer string, ids []storage.ID) error
	// BeginReplays is MarkReplay for requested replays that are not locked. It returns the numbers
	// of those that it has taken.
	BeginReplays(ctx context.Context, tx any, numbers []int64, text string) ([]int64, error)
}

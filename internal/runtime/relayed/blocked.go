package relayed

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	blockedPoll = 5 * time.Second
	// maxWatched limits the blocked messages of a process that are polled for at one time. The keys
	// of further ones continue at their next retry.
	maxWatched = 1000
)

// BlockedText is part of the stored error of a row that a consumer blocks. Relays find the rows
// that earlier releases left by this text, so it must not change.
const BlockedText = "the consumer gave up on the event, which blocks its key"

var watched atomic.Int32

// Blocked marks the error for a message that blocks its key while a broker or an outbox keeps it.
// An operator resolves such a message in the consumer's database, which neither of those can see.
type Blocked struct {
	// IsResolved reports whether the message has been applied or discarded.
	IsResolved func(context.Context) bool
}

func (*Blocked) Error() string { return "the message blocks its key" }

// WhenResolved calls retry, in another goroutine, if err is marked as Blocked and its message is
// resolved before the delay has passed or ctx has ended.
func WhenResolved(
	ctx context.Context, err error, delay time.Duration, retry func(context.Context),
) {
	b, ok := errors.AsType[*Blocked](err)
	if !ok || delay <= blockedPoll || watched.Load() >= maxWatched {
		return
	}
	watched.Add(1)
	go func() {
		defer watched.Add(-1)
		ctx, cancel := context.WithTimeout(ctx, delay)
		defer cancel()
		for {
			if !waits.Sleep(ctx, blockedPoll) {
				return
			}
			if b.IsResolved(ctx) {
				retry(ctx)
				return
			}
		}
	}()
}

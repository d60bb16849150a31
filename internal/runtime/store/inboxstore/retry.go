package inboxstore

import (
	"context"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// RetryConfig configures a Retrier. The zero value of a field selects its default.
type RetryConfig struct {
	// Attempt passes a waiting message to the handler for about the nth time, with ctx's values.
	// After a failure it also returns the delay until the next attempt. It is required.
	Attempt func(ctx context.Context, m *outbox.Message, n int) (Outcome, time.Duration, error)
	// Replay, if set, passes a dead message to h with ctx's values, and Run then runs the requested
	// replays too. The message is as the inbox received it, so h is the inbox without its wrappers.
	Replay func(ctx context.Context, h Handler, m *outbox.Message) (Outcome, error)
	// Concurrency is how many keys are retried or replayed at a time. Defaults to 1.
	Concurrency int
	// Slots, if set, is a semaphore that deliveries share. A key holds one element while its
	// handler runs.
	Slots chan struct{}
	// MaxMessages and MaxBytes limit the consumer's waiting messages and their payloads. Each
	// further replica can exceed them by about 5%. They default to 200,000 and 256 MiB.
	MaxMessages, MaxBytes int64
	// ByTopic is for brokers that order a key only within a topic. A waiting message then holds
	// back no message of another topic, on which it may depend.
	ByTopic bool
	// Logger defaults to slog.Default().
	Logger *slog.Logger
}

// Retrier stores failing messages and their successors in the consumer's database, and retries
// them in key order. Subscribers run one. It is safe for concurrent use.
type Retrier interface {
	// Store saves m, for which the handler returned cause, to be retried after delay. It also saves
	// as many as it can of next, the messages that directly follow m in its key. It returns how
	// many messages, starting with m, may be acknowledged. The others must be redelivered.
	//
	// Store returns 0 and no error if the failure is not the message's own, as in an outage.
	Store(
		ctx context.Context, m *outbox.Message, cause error, delay time.Duration,
		next ...*outbox.Message,
	) (int, error)
	// Run retries due messages until ctx is done, and then waits for the running attempts.
	Run(ctx context.Context)
	// RunOnce retries up to 100 due keys, one at a time.
	RunOnce(ctx context.Context) error
}

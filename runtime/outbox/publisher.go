package outbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
)

// Publisher sends messages to a broker. The relay calls Publish concurrently, but never for the
// same key. Publish must not modify or retain the message, its payload or its headers.
//
// Publish must return promptly when ctx is done, which happens after the relay's PublishTimeout. A
// call that hangs delays its event, some others on that topic, and the return of Run.
//
// Publish returns nil if and only if the broker acknowledged storing the message. The relay treats
// errors as follows:
//
//   - ErrUnreachable means that the broker or topic is unavailable. No attempt is counted, and the
//     topic's other events wait too, unless the broker accepts them.
//   - A Permanent error makes the event a dead letter immediately.
//   - A Held error blocks the event and its key until someone intervenes. No attempt is counted,
//     and the event is retried after MaxRetryDelay, or sooner with RetryAfter.
//   - A Doubtful error counts as an attempt only while the topic accepts other events.
//   - A timeout counts as an attempt only if the topic answered other events meanwhile and none of
//     them timed out. Timeouts are context.DeadlineExceeded, errors that report a timeout, and any
//     non-permanent error returned after PublishTimeout.
//   - Any other error is a rejection and counts as an attempt. Use RetryAfter to pass on a delay
//     that the broker requested.
//
// Error messages are stored and logged, after the relay has removed the payload's pii values.
type Publisher interface {
	Publish(ctx context.Context, m *Message) error
}

// BatchPublisher is a Publisher that can send several messages more cheaply together. The relay
// calls PublishBatch from a few goroutines with the messages that are ready, and Publish for single
// messages.
//
// A batch holds up to 256 messages of one topic. Each key appears at most once across all running
// calls, so order within a batch does not matter. PublishBatch must not wait for more messages, and
// must not modify or retain the slice or its messages.
//
// It returns errs[i] for batch[i], with the same meaning as for Publish. After a panic or a result
// of the wrong length, the relay logs the problem and publishes the messages individually, without
// counting an attempt. An error that another message may have caused must not be Permanent: if the
// broker rejects a whole batch, send each message separately.
//
// It must return promptly when ctx is done, with ctx.Err() for messages that have no result. The
// relay publishes those again, although the broker may have stored them.
type BatchPublisher interface {
	Publisher
	PublishBatch(ctx context.Context, batch []*Message) (errs []error)
}

// ErrUnreachable indicates that a failure is due to the broker, not the event.
var ErrUnreachable = errors.New("outbox: broker unreachable")

// ErrPublisherClosed indicates that the publisher's client will not reconnect. The relay logs that
// the process needs a restart. Wrap such errors with Unreachable too.
var ErrPublisherClosed = errors.New("outbox: publisher permanently closed")

// ErrPermanent is wrapped by the errors that Permanent returns.
var ErrPermanent = handlertx.ErrPermanent

// Permanent marks err as a failure that retrying cannot fix. Permanent(nil) is nil.
//
// If a consumer's handler returns such an error, the consumer's on_failure applies at once, which
// by default parks the message. If a job's handler returns one, the job is dead.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &marked{err: err, mark: ErrPermanent}
}

// ErrHeld is wrapped by the errors that Held returns.
var ErrHeld = errors.New("outbox: held")

// Held marks err as a failure that needs intervention. Held(nil) is nil.
func Held(err error) error {
	if err == nil {
		return nil
	}
	return &marked{err: err, mark: ErrHeld}
}

// Unreachable returns an error that wraps err and ErrUnreachable. Unreachable(nil) is nil.
func Unreachable(err error) error {
	if err == nil {
		return nil
	}
	return &marked{err: err, mark: ErrUnreachable}
}

// Doubtful marks err as a refusal that either the event or an outage may have caused. The refusal
// counts as an attempt only if the topic has accepted another event since this one last failed, so
// a topic that refuses everything makes no dead letters. Doubtful(nil) is nil.
//
// If err is also Permanent, the first refusal that counts makes the event a dead letter.
func Doubtful(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%w; if the event is invalid, give up on it with events park", err)
	return &marked{err: err, mark: errDoubtful}
}

var errDoubtful = errors.New("outbox: doubtful refusal")

// RetryAfter marks err as a rejection to be retried after d, instead of after the configured
// backoff. The attempt is counted unless err is Held. RetryAfter(nil, d) is nil.
func RetryAfter(err error, d time.Duration) error {
	if err == nil {
		return nil
	}
	return &retryAfter{err: err, delay: d}
}

type retryAfter struct {
	err   error
	delay time.Duration
}

func (e *retryAfter) Error() string { return e.err.Error() }
func (e *retryAfter) Unwrap() error { return e.err }

// marked keeps the text of err and adds a sentinel to what errors.Is finds.
type marked struct{ err, mark error }

func (e *marked) Error() string   { return e.err.Error() }
func (e *marked) Unwrap() []error { return []error{e.err, e.mark} }

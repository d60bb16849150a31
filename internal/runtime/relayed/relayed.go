// Package relayed connects the relay with publishers that deliver straight to consumers. It uses
// the context and errors, so it works through routers and other wrappers.
package relayed

import (
	"context"
	"errors"
)

// ErrUnknownVersion makes the relay publish the event's other versions at once. They are queued
// behind it, and the consumer may know one of them.
var ErrUnknownVersion = errors.New("no known version of the event has arrived")

// ErrConsumerFailed reports that a consumer failed on a version that it knows, or is blocked by it.
var ErrConsumerFailed = errors.New("a consumer failed on the event")

// ErrPaused reports that an event waits for a paused consumer. The relay never gives up on it.
var ErrPaused = errors.New("the consumer is paused")

// ErrDatabase reports that a topic is unreachable because a consumer in this process got no
// transaction.
var ErrDatabase = errors.New("a consumer cannot use its database")

// ErrWaited reports that an event only had to wait for its consumers' capacity.
var ErrWaited = errors.New("the consumers were busy")

// ErrNeedsRelease reports that only the codec of another release can encode an event.
var ErrNeedsRelease = errors.New("it needs a release")

// ErrTooLarge reports that an event exceeds a limit of its broker.
var ErrTooLarge = errors.New("the event is too large")

// Mark returns an error with the text of err that also matches mark.
func Mark(err, mark error) error { return &marked{err, mark} }

type marked struct{ err, mark error }

func (e *marked) Error() string   { return e.err.Error() }
func (e *marked) Unwrap() []error { return []error{e.err, e.mark} }

// ErrNoStore reports that a message's store is unknown or unavailable, while other stores work. The
// event and its key wait, without using an attempt or delaying the topic.
var ErrNoStore = errors.New("other stores are available")

// Event is the outbox row that is being published.
type Event interface {
	// IsCopy reports whether Copy wrote the row.
	IsCopy() bool
	// WasTried reports whether an earlier attempt has failed, or may have crashed a relay.
	WasTried() bool
	// Copy enqueues the event once for each consumer, in one transaction. Each consumer's copies
	// have their own topic and key, so the relay orders and retries them separately.
	Copy(ctx context.Context, consumers []string) error
	// CheckOvertaking returns the publisher's result if the event has to wait for copies with its
	// key, and otherwise nil. It sees only copies written before this relay took the shard.
	CheckOvertaking(ctx context.Context) error
}

type key struct{}

// With returns a context that carries e.
func With(ctx context.Context, e Event) context.Context { return context.WithValue(ctx, key{}, e) }

// From returns the event that a relay is publishing, or nil.
func From(ctx context.Context) Event {
	e, _ := ctx.Value(key{}).(Event)
	return e
}

// Package subscribe hands what a broker delivers to an inbox: it is what the subscribers of all
// brokers have in common. A broker's adapter implements [Source], which fetches messages, and
// [Receipt], which answers them; [Subscriber] does the rest: bounded concurrency, order per key,
// delays after failures, progress reports, counts, and a graceful end.
//
// It belongs between runtime/inbox, which applies an event once, and an adapter such as
// runtime/publish/nats. An adapter shows that it keeps its promises by passing
// conformance.TestSubscriber.
package subscribe

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Source is where messages come from: one member of a broker's consumer (group).
type Source interface {
	// Fetch asks the broker for up to n messages, waits a short while for the first of them, and
	// hands each to deliver, those of one key in the broker's order. It returns nil if the broker
	// answered, even if there was nothing to deliver. An error that wraps
	//
	//   - ErrNoAnswer says that the broker was silent, and that it may be asked again at once;
	//   - ErrConsumerGone says that nothing can be fetched any more, which ends Run.
	//
	// After any other error Fetch is called again after a pause. Fetch returns soon after ctx has
	// ended; what it delivers then is released. Run calls it from one goroutine.
	Fetch(ctx context.Context, n int, deliver func(*Delivery)) error
	// AckWait is how long the broker waits for an answer before it delivers a message again by
	// itself. 0 stands for a broker that does not do that.
	AckWait() time.Duration
}

// AccountingSource is a Source of a broker that hands out newer messages while a member that died
// still counts as handling older ones. It says how many these are, so that a Subscriber can wait
// for them before it begins with events that have a key.
type AccountingSource interface {
	Source
	// Unanswered returns what all members together have been given and have not answered. An error
	// is one that Fetch could return.
	Unanswered(ctx context.Context) (Unanswered, error)
}

// SharedSource is a Source whose broker distributes messages among members regardless of their
// keys.
type SharedSource interface {
	Source
	// Shared reports whether other members are fetching messages. It is called concurrently.
	Shared(ctx context.Context) bool
	// CheckOrder returns an error if several members could reorder the events of a key.
	CheckOrder(ctx context.Context) error
	// Flush waits until the broker has received the answers sent so far. Run calls it last.
	Flush(ctx context.Context) error
}

// ExclusiveSource is a Source that delivers all events of its keys to one member. These methods
// are called concurrently.
type ExclusiveSource interface {
	Source
	// Overdue is called when a failed message has not been redelivered in time. It reports whether
	// the broker has removed the message. If not, later events of the key continue to wait.
	Overdue(ctx context.Context, sequence uint64) (removed bool)
	// UnknownVersion is called when this release does not know a message's event or version, so
	// that the source can offer its keys to another member.
	UnknownVersion(sequence uint64)
}

// Unanswered is what a broker has handed out and waits for.
type Unanswered struct {
	Messages int    // how many
	Answered uint64 // the sequence up to which all are answered
	Last     uint64 // the greatest sequence that was handed out
	// Waiting is how many other members wait for messages at this moment. One that is gone may
	// count for a second.
	Waiting int
	// Within is the longest time until the broker delivers again what a member held that has died.
	Within time.Duration
}

var (
	// ErrNoAnswer says that a broker has not answered a fetch in time.
	ErrNoAnswer = errors.New("subscribe: the broker does not answer")
	// ErrConsumerGone says that the consumer does not exist any more, or that the connection to it
	// is closed for good. Nothing is answered after it, since an answer might reach a message of
	// another consumer that has the same name.
	ErrConsumerGone = errors.New("subscribe: the consumer is gone")
)

// Delivery is a message that a broker has handed out, and that waits for an answer.
type Delivery struct {
	// Message is the event or, if Err is set, its readable part (cloudevents.Binding.DecodeRecord)
	// or nil. It belongs to the handler: the adapter does not keep or reuse any of it, and
	// redelivers a copy.
	Message *outbox.Message
	// Err reports why the message cannot be read. If it wraps cloudevents.ErrForeign, the message
	// is rejected unless Config.Adopt accepts it. After any other error it goes to the dead inbox
	// (inbox.Inbox.HandleUnreadable) or, without one or without a Message, is redelivered after
	// MaxRetryDelay. The text must not contain the payload, the key or header values.
	Err error
	// Topic is where the message was published.
	Topic string
	// Sequence orders the deliveries of one key. A message that is delivered again has the sequence
	// that it had before. A broker whose messages have no such number counts them as they come.
	Sequence uint64
	// Attempt is how many times the message has been delivered, this time included.
	Attempt int
	// Redelivered says that the message may have been delivered before, although Attempt is 1: to a
	// member that has died since. It is for brokers that do not count such deliveries.
	Redelivered bool
	// Receipt answers the broker.
	Receipt
}

// Receipt tells a broker what has become of a delivery. Of Ack, Nack, Release and Reject one is
// called, once. Extend may be called again and again, from another goroutine, and even after one of
// the others; it does nothing then.
//
// An error means that the broker may not have been told. It is logged, and nothing else is done:
// the broker is expected to deliver the message again.
type Receipt interface {
	// Ack says that the message is handled. It never has to come again.
	Ack(ctx context.Context) error
	// Nack has the message delivered again, to any member of the consumer, after delay.
	Nack(ctx context.Context, delay time.Duration) error
	// Release has the message delivered again at once, to another member: this one fetches nothing
	// more.
	Release(ctx context.Context) error
	// Reject says that the message is nothing that any member could handle. It must not come again.
	Reject(ctx context.Context, reason string) error
	// Extend says that the message is still being handled, or waits for its turn: the broker waits
	// for another AckWait before it delivers the message again.
	Extend(ctx context.Context) error
}

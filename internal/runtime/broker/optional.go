package broker

import "context"

// This file declares the optional methods of handlers, transports and errors that several
// packages look for, so that those packages agree on them.

// Named is a handler that knows its consumer's name, as an inbox does.
type Named interface{ Consumer() string }

// Graded is the error of a check, which may be only a warning.
type Graded interface{ Warning() bool }

// IsWarning reports whether err itself, rather than an error that it wraps, is only a warning.
func IsWarning(err error) bool {
	graded, ok := err.(Graded)
	return ok && graded.Warning()
}

// Lagging is a source or subscriber that can count the messages that wait at its broker.
type Lagging interface {
	Lag(context.Context) (int64, error)
}

// Polling is a subscriber without a lag, which knows whether a request may still bring a backlog.
type Polling interface{ AwaitsAnswer() bool }

// ExclusiveSource is a source that delivers all events of its keys to one member. These methods
// are called concurrently.
type ExclusiveSource interface {
	// Overdue is called when a failed message has not been redelivered in time. It reports whether
	// the broker has removed the message. If not, later events of the key continue to wait.
	Overdue(ctx context.Context, sequence uint64) (removed bool)
	// UnknownVersion is called when this release does not know a message's event or version, or
	// when this member cannot reach its handler, so that the source can offer its keys to others.
	UnknownVersion(sequence uint64)
}

// TopicSource is a source that may order keys only within a topic, as Kafka does. If the source
// passed to subscribe.New does so, a failing message delays no message of another topic.
type TopicSource interface {
	OrdersByTopic() bool
}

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

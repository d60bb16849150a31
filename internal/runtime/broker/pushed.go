package broker

import (
	"errors"
)

// Pushed is a subscriber without a broker. Stopping it would not pause its consumer, because one
// delivery serves all consumers.
type Pushed interface{ Pushed() }

// SelfPausing is a Pushed subscriber whose transport follows the consumer's pause by itself.
type SelfPausing interface {
	// CanPause reports whether the consumer's handler gives access to its pause.
	CanPause() bool
	// Stopped reports whether the consumer is paused, and its running handlers have returned.
	Stopped() bool
}

// ErrStopped reports that a pushed delivery was not handled because the subscriber is shutting down
// or the sender stopped waiting.
var ErrStopped = errors.New("subscribe: stopped before the message was handled")

package waiting

import (
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
)

// Package inbox exports and describes these errors.
var (
	ErrInFlight               = errors.New("another delivery of the event is being handled")
	ErrHeld             error = heldError{}
	ErrUnknownVersion         = errors.New("the consumer does not handle this version of the event")
	ErrUnexpectedSource       = errors.New("the message is from an unexpected service")
	ErrBlocked                = errors.New(relayed.BlockedText)
)

type heldError struct{}

func (heldError) Error() string { return "an earlier message of the key is waiting" }
func (heldError) Unwrap() error { return ErrInFlight }

// ErrRowChanged ends an attempt at a message whose row has changed. It matches ErrInFlight, so that
// it costs no attempt and does not look like an outage.
var ErrRowChanged = relayed.Mark(
	errors.New("a command or another process has changed the stored message"), ErrInFlight)

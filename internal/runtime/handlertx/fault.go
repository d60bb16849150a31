package handlertx

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
)

// ErrPermanent is outbox.ErrPermanent. It is declared here because it overrides every other cause.
var ErrPermanent = errors.New("outbox: permanent failure")

// CauseOf classifies the failure of a handler or its transaction, for a store on the engine.
func CauseOf(err error, engine fault.Engine) fault.Cause {
	known, isKnown := errors.AsType[*knownCause](err)
	switch {
	case err == nil, errors.Is(err, ErrPermanent), isKnown && known.cause == fault.Own:
		return fault.Own
	case errors.Is(err, ErrReadOnly), errors.Is(err, ErrUnreachable), errors.Is(err, ErrKeyLocked):
		return fault.Server
	case errors.Is(err, ErrSilent):
		return fault.Ambiguous
	case errors.Is(err, ErrConflict):
		return fault.Conflict
	}

	fromDriver := fault.Find(err, engine)
	cause := fromDriver.Cause()
	if isKnown {
		cause = known.cause
	}

	// A handler that took too long is to blame, even if its session was ended for that. A pooler
	// ends a session with the same code whatever the reason, so that code says nothing here.
	const idleTimeout, transactionTimeout = "25P03", "25P04"
	switch {
	case fromDriver.Code == idleTimeout, fromDriver.Code == transactionTimeout:
		return fault.Own
	case errors.Is(err, ErrConnectionLost) && (cause != fault.Server || fromDriver.IsFromPooler()):
		return fault.Connection
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrAbandoned):
		return fault.Own
	}
	return cause
}

// IsServerFault reports whether err is a failure of the database server that other work may meet
// too. It reports false for an error that an inbox has charged to its message.
func IsServerFault(err error) bool {
	cause := CauseOf(err, fault.AnyEngine)
	return cause == fault.Server || cause == fault.Ambiguous
}

// IsInterrupted is IsServerFault, and also reports true for a lost connection.
func IsInterrupted(err error) bool {
	return IsServerFault(err) || CauseOf(err, fault.AnyEngine) == fault.Connection
}

// WithCause returns an error with the text of err, for which CauseOf returns cause. A store uses it
// if a handler has replaced the driver's error, and an inbox if it has charged a failure.
func WithCause(err error, cause fault.Cause) error { return &knownCause{err, cause} }

type knownCause struct {
	error
	cause fault.Cause
}

func (e *knownCause) Unwrap() error { return e.error }

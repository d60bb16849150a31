package handlertx

import (
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
)

// ErrPermanent is outbox.ErrPermanent. It is declared here because it overrides every other cause.
var ErrPermanent = errors.New("outbox: permanent failure")

// CauseOf classifies the failure of a handler or its transaction, for a store on the engine.
func CauseOf(err error, engine fault.Engine) fault.Cause {
	known, isKnown := errors.AsType[*knownCause](err)
	switch {
	case err == nil, errors.Is(err, ErrPermanent):
		return fault.Own
	case isKnown && (known.cause == fault.Own || known.cause == fault.Store):
		return known.cause
	case errors.Is(err, ErrReadOnly), errors.Is(err, ErrUnreachable), errors.Is(err, ErrKeyLocked):
		return fault.Store
	case errors.Is(err, ErrSilent):
		return fault.Resources
	case errors.Is(err, ErrConflict):
		return fault.Conflict
	}

	cause := fault.CauseOf(err, engine)
	if isKnown && cause != fault.Timeout {
		cause = known.cause
	}

	// A handler that took too long is to blame, even if its session was ended for that.
	const idleTimeout, transactionTimeout = "25P03", "25P04"
	switch code := fault.Find(err, engine).Code; {
	case code == idleTimeout, code == transactionTimeout:
		return fault.Own
	case errors.Is(err, ErrConnectionLost) && cause != fault.FullDisk && cause != fault.Storage:
		return fault.Connection
	case errors.Is(err, ErrAbandoned):
		return fault.Own
	}
	return cause
}

// NoteFailure gives a judge the result of one of its store's own statements.
func NoteFailure(judge *fault.Judge, err error) { judge.NoteFailure(CauseOf(err, judge.Engine)) }

// MarkLost says that a general error of the network came from the store's own connection.
func MarkLost(err error) error {
	if fault.CauseOf(err, fault.AnyEngine) == fault.Unclear {
		return WithCause(err, fault.Connection)
	}
	return err
}

// IsServerFault reports whether err is a failure of the database server that other work may meet
// too. It reports false for an error that an inbox has charged to its message.
func IsServerFault(err error) bool { return CauseOf(err, fault.AnyEngine).IsServers() }

// IsInterrupted is IsServerFault, and also reports true for a lost connection.
func IsInterrupted(err error) bool {
	return IsServerFault(err) || CauseOf(err, fault.AnyEngine) == fault.Connection
}

// WithCause returns an error with the text of err, for which CauseOf returns cause. A store uses it
// if a handler has replaced the driver's error, and an inbox to record its judge's verdict.
func WithCause(err error, cause fault.Cause) error { return &knownCause{err, cause} }

type knownCause struct {
	error
	cause fault.Cause
}

func (e *knownCause) Unwrap() error { return e.error }

package inbox

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// ErrInFlight says that another delivery of the event is being handled: the broker is to deliver
// this one again, shortly.
var ErrInFlight = errors.New("another delivery of the event is being handled")

// ErrUnknownVersion says that the consumer handles other versions of the event: the broker is to
// deliver it again, to a process of another release that knows this one.
var ErrUnknownVersion = errors.New("the consumer handles no such version of the event")

// ErrUnknownEvent reports an event that this release does not handle, but another one may: it is
// new in the consumer's own service or an imported one, or another running release handles it. It
// wraps ErrUnknownVersion, since the same follows.
var ErrUnknownEvent = fmt.Errorf("the event is not in the catalogue of this release: %w",
	ErrUnknownVersion)

// ErrUnexpectedSource says that a message is of a service that is not among Config.Sources.
var ErrUnexpectedSource = errors.New("the message is of a service that is not expected")

// ErrUndecodable says that the payload is not what the catalogue says, for instance since a closed
// enum has a value that this release does not know. No redelivery to this release helps.
var ErrUndecodable = errors.New("the payload cannot be decoded")

// ErrBlocked says that the consumer gave up on a message that later events of its key must not
// pass: the broker is to deliver it again after its greatest delay.
var ErrBlocked = errors.New("the consumer gave up on the event, and its key waits")

// ErrConnectionLost says that the connection to the database was lost while the event was handled.
// Stores wrap it, so that this costs the event no attempt.
var ErrConnectionLost = errors.New("the connection to the database was lost")

// ErrTxEnded says that a handler ended its transaction, for instance with a ROLLBACK, whether or
// not it began another one. It is then unknown whether its effects and the record of the event were
// committed together, so the event counts as not handled.
var ErrTxEnded = errors.New("inbox: the handler ended its transaction")

// HandlerError says which consumer failed on which event. Its text has nothing of the payload,
// unless the handler put it into Err.
type HandlerError struct {
	Consumer string
	Type     string // such as order.placed@1
	ID       outbox.ID
	Err      error
	// Called says that the event was given to the consumer. If it was not, the event is not at
	// fault, unless Err is ErrUnknownVersion: the database could not be reached, say. It is also
	// false if the handler timed out because the delivery had spent its time waiting.
	Called bool
}

func (e *HandlerError) Error() string {
	return fmt.Sprintf("inbox: consumer %s: %s %s: %v", e.Consumer, e.Type, e.ID, e.Err)
}

// Unwrap returns what went wrong.
func (e *HandlerError) Unwrap() error { return e.Err }

// PanicError is a panic of a handler. Its text names the type of Value only, for Value may hold
// personal data; a panic of Go's own runtime is named in full.
type PanicError struct {
	Value any
	Stack string // as debug.Stack returns it
}

func (e *PanicError) Error() string {
	if err, ok := e.Value.(runtime.Error); ok {
		return "panic: " + err.Error()
	}
	return fmt.Sprintf("panic with a %T", e.Value)
}

// Unwrap returns Value if it is an error, and nil otherwise.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

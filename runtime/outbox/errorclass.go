package outbox

import (
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// eventErrorClass returns the class to store with a publisher's error for an event.
func eventErrorClass(err error) eventstore.ErrorClass {
	onlyWaits := errors.Is(err, ErrUnreachable) ||
		errors.Is(err, ErrHeld) && !errors.Is(err, relayed.ErrConsumerFailed)

	switch {
	case isHold(err):
		return eventstore.ErrorNotDurable
	case errors.As(err, new(*relayed.Blocked)):
		return eventstore.ErrorBlocked
	case relayed.PolicyOf(err).Blocks && !onlyWaits:
		return eventstore.ErrorHolding
	case errors.Is(err, relayed.ErrWaited):
		return eventstore.ErrorWaited
	case errors.Is(err, relayed.ErrNeedsRelease):
		return eventstore.ErrorNeedsRelease
	case errors.Is(err, relayed.ErrTooLarge):
		return eventstore.ErrorTooLarge
	case errors.Is(err, errDoubtful):
		return eventstore.ErrorDoubtful
	}
	return eventstore.ErrorOther
}

// topicErrorClass returns the class to store with the error of an unreachable topic.
func topicErrorClass(err error) eventstore.ErrorClass {
	switch {
	case errors.Is(err, relayed.ErrDatabase):
		return eventstore.ErrorDatabase
	case isHold(err):
		return eventstore.ErrorNotDurable
	case eventstore.IsBrokerFull(err.Error()): // a consumer's error never makes an outage
		return eventstore.ErrorFull
	}
	return eventstore.ErrorOther
}

package storage

import (
	"context"
	"errors"
)

// ErrUnsupported is returned for an operation that the store's engine or catalogue does not have.
var ErrUnsupported = errors.New("outbox: not supported by the store")

// Defaults has the operations that only some engines or catalogues have. A store embeds it, and
// overrides those that it supports.
type Defaults struct{}

// Listen returns ErrUnsupported: events of other processes are found by polling.
func (Defaults) Listen(context.Context, ListenParams) (ListenResult, error) {
	return ListenResult{}, ErrUnsupported
}

// Notify returns ErrUnsupported.
func (Defaults) Notify(context.Context, NotifyParams) (NotifyResult, error) {
	return NotifyResult{}, ErrUnsupported
}

// Reset does nothing.
func (Defaults) Reset(context.Context, ResetParams) (ResetResult, error) {
	return ResetResult{}, nil
}

// ResendEvents returns ErrUnsupported, because only Debezium can skip events.
func (Defaults) ResendEvents(context.Context, ResendEventsParams) (ResendEventsResult, error) {
	return ResendEventsResult{}, ErrUnsupported
}

// RepublishEvents returns ErrUnsupported, because it needs a catalogue with retention.
func (Defaults) RepublishEvents(
	context.Context, RepublishEventsParams,
) (RepublishEventsResult, error) {
	return RepublishEventsResult{}, ErrUnsupported
}

package meminbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
)

// denied is PostgreSQL's refusal of a role without rights.
type denied struct{}

func (denied) Error() string    { return "permission denied for table inbox_hold" }
func (denied) SQLState() string { return "42501" }

func (*Store) LockHold(context.Context, any, consumerstore.Hold) (consumerstore.Hold, error) {
	return consumerstore.Hold{}, denied{}
}

func (*Store) SaveHold(
	context.Context, any, consumerstore.SaveHoldParams,
) (consumerstore.SaveHoldResult, error) {
	return consumerstore.SaveHoldResult{}, denied{}
}

func (*Store) ReadHeld(
	context.Context, any, consumerstore.ReadHeldParams,
) (consumerstore.ReadHeldResult, error) {
	return consumerstore.ReadHeldResult{}, denied{}
}

func (*Store) ListHolds(
	context.Context, consumerstore.ListHoldsParams,
) (consumerstore.ListHoldsResult, error) {
	return consumerstore.ListHoldsResult{}, denied{}
}

func (*Store) ListResolvedHeads(
	context.Context, consumerstore.HoldsParams,
) (consumerstore.ListResolvedHeadsResult, error) {
	return consumerstore.ListResolvedHeadsResult{}, denied{}
}

func (*Store) MeasureHolds(
	context.Context, consumerstore.HoldsParams,
) (consumerstore.MeasureHoldsResult, error) {
	return consumerstore.MeasureHoldsResult{}, denied{}
}

func (*Store) RetryWaitingMessages(
	context.Context, consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	return consumerstore.WaitingMessagesResult{}, denied{}
}

func (*Store) ParkUnheldMessages(
	context.Context, consumerstore.WaitingMessagesParams,
) (consumerstore.WaitingMessagesResult, error) {
	return consumerstore.WaitingMessagesResult{}, denied{}
}

func (*Store) ReadBackoffs(
	context.Context, any, consumerstore.Hold,
) ([]consumerstore.Backoff, error) {
	return nil, denied{}
}

func (*Store) SaveBackoff(context.Context, any, consumerstore.Hold, consumerstore.Backoff) error {
	return denied{}
}

package meminbox

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
)

// denied is PostgreSQL's refusal of a role without rights.
type denied struct{}

func (denied) Error() string    { return "permission denied for table inbox_hold" }
func (denied) SQLState() string { return "42501" }

func (*Store[Tx]) LockHold(context.Context, Tx, inboxstore.Hold) (inboxstore.Hold, error) {
	return inboxstore.Hold{}, denied{}
}

func (*Store[Tx]) SaveHold(
	context.Context, Tx, inboxstore.SaveHoldParams,
) (inboxstore.SaveHoldResult, error) {
	return inboxstore.SaveHoldResult{}, denied{}
}

func (*Store[Tx]) ReadHeld(
	context.Context, Tx, inboxstore.ReadHeldParams,
) (inboxstore.ReadHeldResult, error) {
	return inboxstore.ReadHeldResult{}, denied{}
}

func (*Store[Tx]) ListHolds(
	context.Context, inboxstore.ListHoldsParams,
) (inboxstore.ListHoldsResult, error) {
	return inboxstore.ListHoldsResult{}, denied{}
}

func (*Store[Tx]) ListResolvedHeads(
	context.Context, inboxstore.HoldsParams,
) (inboxstore.ListResolvedHeadsResult, error) {
	return inboxstore.ListResolvedHeadsResult{}, denied{}
}

func (*Store[Tx]) MeasureHolds(
	context.Context, inboxstore.HoldsParams,
) (inboxstore.MeasureHoldsResult, error) {
	return inboxstore.MeasureHoldsResult{}, denied{}
}

func (*Store[Tx]) RetryWaitingMessages(
	context.Context, inboxstore.WaitingMessagesParams,
) (inboxstore.WaitingMessagesResult, error) {
	return inboxstore.WaitingMessagesResult{}, denied{}
}

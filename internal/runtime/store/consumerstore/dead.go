package consumerstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// Operator provides the administrative operations on the inbox and the dead inbox, which holds the
// messages that consumers gave up on. Generated stores implement it. It is safe for concurrent use
// from any process.
type Operator interface {
	// ListDeadMessages returns dead messages by Number, oldest first.
	ListDeadMessages(context.Context,
		inboxstore.ListDeadMessagesParams) (inboxstore.ListDeadMessagesResult, error)
	// CountDeadMessages counts dead messages by consumer and type.
	CountDeadMessages(context.Context, CountDeadMessagesParams) (CountDeadMessagesResult, error)
	// ReplayDeadMessages requests that dead messages be handled again. A consumer process that
	// subscribes or calls Maintain does so within seconds. A message that fails again stays in the
	// dead inbox with the new error, and holds back later replays of its key until it is applied,
	// parked or discarded. Waiting messages are skipped.
	ReplayDeadMessages(context.Context,
		inboxstore.ReplayDeadMessagesParams) (inboxstore.ReplayDeadMessagesResult, error)
	// DiscardDeadMessages deletes dead or waiting messages and records their events as handled, so
	// a redelivery is a duplicate.
	DiscardDeadMessages(
		context.Context, inboxstore.DiscardDeadMessagesParams) (
		inboxstore.DiscardDeadMessagesResult, error)
	// RetryWaitingMessages ends the retry delay of those messages that are first in their key.
	RetryWaitingMessages(context.Context, WaitingMessagesParams) (WaitingMessagesResult, error)
	// ParkWaitingMessages parks waiting or blocked messages, so that their keys continue. It skips
	// those that the broker still has, and does not stop a handler that has started. It also
	// withdraws a pending or failed replay, so that later replays of its key continue.
	ParkWaitingMessages(context.Context, WaitingMessagesParams) (WaitingMessagesResult, error)
	// ParkUnheldMessages parks the blocked messages that ParkWaitingMessages skips. The caller must
	// know that no sender has them any more.
	ParkUnheldMessages(context.Context, WaitingMessagesParams) (WaitingMessagesResult, error)

	// CountHandled counts the events that each consumer has handled. It reads the whole inbox.
	CountHandled(context.Context, CountHandledParams) (CountHandledResult, error)
	// Forget deletes records of handled events older than p.Retention, examining a limited number
	// in id order. It also deletes failure counts that have not changed for a week.
	Forget(context.Context, ForgetParams) (ForgetResult, error)
}

// CountDeadMessagesParams are the parameters of Operator.CountDeadMessages.
type CountDeadMessagesParams struct {
	Filter inboxstore.Filter
	Limit  int // the maximum to count, in Number order; 0 for no limit
}

// CountDeadMessagesResult is the result of Operator.CountDeadMessages.
type CountDeadMessagesResult struct{ Counts []DeadMessageCount }

// DeadMessageCount counts the dead messages of one consumer and type.
type DeadMessageCount struct {
	Consumer string
	Type     string
	Version  int32
	Messages int
	Blocking int       // the number that are dead and block their key
	Oldest   time.Time // the earliest DeadMessage.DiedAt
	Waiting  int       // the number in StateWaiting
	Retrying int       // the number of those that have failed; the others are queued
}

// WaitingMessagesParams identify waiting messages by Number.
type WaitingMessagesParams struct{ Numbers []int64 }

// WaitingMessagesResult has the number of messages that were changed.
type WaitingMessagesResult struct{ Changed int }

// CountHandledParams are the parameters of Operator.CountHandled.
type CountHandledParams struct {
	Retention time.Duration // count only records older than this
}

// CountHandledResult is the result of Operator.CountHandled.
type CountHandledResult struct{ Counts []HandledCount }

// HandledCount is the number of matching events of one consumer, which may be zero.
type HandledCount struct {
	Consumer string
	Events   int
}

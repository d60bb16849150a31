package inboxstore

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Operator provides the administrative operations on the inbox and the dead inbox, which holds the
// messages that consumers gave up on. Generated stores implement it. It is safe for concurrent use
// from any process.
type Operator interface {
	// ListDeadMessages returns dead messages by Number, oldest first.
	ListDeadMessages(context.Context, ListDeadMessagesParams) (ListDeadMessagesResult, error)
	// CountDeadMessages counts dead messages by consumer and type.
	CountDeadMessages(context.Context, CountDeadMessagesParams) (CountDeadMessagesResult, error)
	// ReplayDeadMessages requests that dead messages be handled again. A consumer process that
	// subscribes or calls Maintain does so within seconds. A message that fails again stays in the
	// dead inbox with the new error, and holds back later replays of its key until it is applied,
	// parked or discarded. Waiting messages are skipped.
	ReplayDeadMessages(context.Context, ReplayDeadMessagesParams) (ReplayDeadMessagesResult, error)
	// DiscardDeadMessages deletes dead or waiting messages and records their events as handled, so
	// a redelivery is a duplicate.
	DiscardDeadMessages(
		context.Context, DiscardDeadMessagesParams) (DiscardDeadMessagesResult, error)
	// RetryWaitingMessages ends the retry delay of those messages that are first in their key.
	RetryWaitingMessages(context.Context, WaitingMessagesParams) (WaitingMessagesResult, error)
	// ParkWaitingMessages parks waiting or blocked messages, so that their keys continue. It skips
	// those that the broker still has, and does not stop a handler that has started. It also
	// withdraws a pending or failed replay, so that later replays of its key continue.
	ParkWaitingMessages(context.Context, WaitingMessagesParams) (WaitingMessagesResult, error)

	// CountHandled counts the events that each consumer has handled. It reads the whole inbox.
	CountHandled(context.Context, CountHandledParams) (CountHandledResult, error)
	// Forget deletes records of handled events older than p.Retention, examining a limited number
	// in id order. It also deletes failure counts that have not changed for a week.
	Forget(context.Context, ForgetParams) (ForgetResult, error)
}

// DeadMessage is a message that a consumer gave up on, as the broker delivered it. Waiting
// messages have the same form; for them, DiedAt is when they were stored.
type DeadMessage struct {
	storage.Message
	// Number is unique among the dead messages of a database, and ascending.
	Number   int64
	Consumer string
	// Attempts is the number of handler failures. It is 0 if the handler was never called, as for
	// an undecodable message.
	Attempts int32
	Error    string // of the last attempt
	DiedAt   time.Time
	// Blocking reports that later events of the key wait until the message is applied, parked or
	// discarded (PolicyHold and PolicyBlock).
	Blocking bool
	// Replaying reports whether a replay is pending.
	Replaying bool
	// Replays is the number of replays that operators have requested since it was parked.
	Replays int32
	// Omitted is the size of the payload if the list has left it out, and otherwise 0.
	Omitted int
}

// Waiting reports whether the consumer will retry the message by itself. Its Error is empty if it
// has not failed, but is queued behind another message of its key.
func (d DeadMessage) Waiting() bool { return d.Blocking && d.Replaying && d.Replays == 0 }

// State selects dead messages, waiting messages or both.
type State int

// The values of Filter.State.
const (
	StateDead State = iota // parked or blocked
	StateWaiting
	StateAny
)

// Format writes the consumer, the event's type and id, and the error, for every verb.
func (d DeadMessage) Format(f fmt.State, verb rune) {
	_, _ = fmt.Fprintf(f, "%s: ", d.Consumer)
	d.Message.Format(f, verb)
	_, _ = fmt.Fprintf(f, ", dead since %s: %s", d.DiedAt.Format(time.RFC3339), d.Error)
}

// LogValue returns the consumer, the event's type and id, the error and its time. It omits the
// payload, key and headers.
func (d DeadMessage) LogValue() slog.Value {
	return slog.GroupValue(append(d.Message.LogValue().Group(), slog.String("consumer", d.Consumer),
		slog.String("error", d.Error), slog.Time("died_at", d.DiedAt))...)
}

// Filter selects dead messages. A message has to match every field that is set. Since and Before
// limit DeadMessage.DiedAt.
type Filter struct {
	storage.Filter
	Consumer string
	State    State
}

// String describes the filter for the audit log.
func (f Filter) String() string {
	text := f.Filter.String()
	if f.State == StateWaiting {
		text = "state=waiting " + text
	}
	if f.Consumer != "" {
		text = "consumer=" + f.Consumer + " " + text
	}
	return strings.TrimSuffix(text, " ")
}

// ListDeadMessagesParams are the parameters of Operator.ListDeadMessages.
type ListDeadMessagesParams struct {
	Filter Filter
	// After is the last Number of the previous page, or 0 for the first page.
	After    int64
	Limit    int  // at least 1
	Payloads bool // whether to include payloads
	// MaxPayload, if it is positive, leaves out the payloads that have more bytes.
	MaxPayload int
}

// ListDeadMessagesResult is the result of Operator.ListDeadMessages.
type ListDeadMessagesResult struct{ Messages []DeadMessage }

// CountDeadMessagesParams are the parameters of Operator.CountDeadMessages.
type CountDeadMessagesParams struct {
	Filter Filter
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

// ReplayDeadMessagesParams identify dead messages by consumer and event id, or by number.
type ReplayDeadMessagesParams struct {
	Consumer string
	IDs      []storage.ID
	Numbers  []int64
}

// ReplayDeadMessagesResult counts the messages to be replayed, and so each version of an event.
type ReplayDeadMessagesResult struct{ Replaying int }

// DiscardDeadMessagesParams name dead messages as ReplayDeadMessagesParams do.
type DiscardDeadMessagesParams struct {
	Consumer    string
	IDs         []storage.ID
	Numbers     []int64
	SkipReplays bool // keep the messages that have Replays
}

// DiscardDeadMessagesResult has the number of messages that were deleted.
type DiscardDeadMessagesResult struct{ Discarded int }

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

// Package inbox applies the events that a broker delivers, each one once.
//
// A broker delivers at least once. An Inbox deduplicates: a consumer's effects inside the handler's
// transaction happen once per event and consumer. What a handler does outside
// of that transaction can repeat. For a duplicate, the inbox skips the handler, but makes the
// events due at once that the first delivery enqueued.
package inbox

import (
	"context"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store is the inbox in a database, Tx its type of transaction. Generated code implements it. All
// methods may be called concurrently. Parameters and results may gain fields, and Store may gain
// methods, in any version: every implementation embeds BaseStore, which has defaults for them.
type Store[Tx any] interface {
	// InTx calls p.Run in a READ COMMITTED transaction of its own. If Run returns nil, InTx commits
	// and returns the error of that. Otherwise, and when Run panics, it rolls back and returns
	// Run's error as it is, or wrapped.
	InTx(ctx context.Context, p InTxParams[Tx]) (InTxResult, error)
	// Claim tries to get the lock of (consumer, event) until tx ends, without waiting for it, and
	// records the event as handled.
	Claim(ctx context.Context, tx Tx, p ClaimParams) (ClaimResult, error)
	// Redispatch makes due at once those pending events that the given event caused.
	Redispatch(ctx context.Context, tx Tx, p RedispatchParams) (RedispatchResult, error)
	// Handled reports whether a transaction that handled the event has committed, without claiming
	// the event. An Inbox asks for events in a version that it does not know: if it has applied
	// another version, this one is a duplicate.
	Handled(ctx context.Context, p HandledParams) (HandledResult, error)
	// ClaimAll is Claim for several events. It returns those that are fresh, and says nothing of
	// the others, whose locks tx may hold until it ends. An Inbox uses BeginBatch instead.
	ClaimAll(ctx context.Context, tx Tx, p ClaimAllParams) (ClaimAllResult, error)
	// BeginBatch prepares tx, a new transaction of InTx, to be shared by several handlers. An error
	// that wraps storage.ErrUnsupported turns batching off.
	BeginBatch(ctx context.Context, tx Tx, p BeginBatchParams) (BeginBatchResult, error)
	// ReadAttempts returns the count that CountFailure keeps, or zero if there is none.
	ReadAttempts(ctx context.Context, p ReadAttemptsParams) (ReadAttemptsResult, error)
	// CheckDeadMessages is Handled for a page of a consumer's dead messages.
	CheckDeadMessages(context.Context, CheckDeadMessagesParams) (CheckDeadMessagesResult, error)
	// CountFailure notes that the consumer failed on an event, and returns how often it has.
	CountFailure(ctx context.Context, tx Tx, p CountFailureParams) (CountFailureResult, error)
	// BeginAttempt counts an attempt that has not failed yet: if the process ends during it, it
	// stays counted. EndAttempt takes it back, and CountFailure does not count it twice.
	BeginAttempt(ctx context.Context, p BeginAttemptParams) (BeginAttemptResult, error)
	// EndAttempt says that an attempt which began by BeginAttempt has ended, and was no failure.
	EndAttempt(ctx context.Context, tx Tx, p EndAttemptParams) (EndAttemptResult, error)
	// AddDeadMessage records that the consumer gave up on a message. If it is dead already, it
	// keeps its number, its time, the higher count of attempts and a requested replay.
	AddDeadMessage(
		ctx context.Context, tx Tx, p AddDeadMessageParams) (AddDeadMessageResult, error)
	// ReadWaiting returns those dead messages of a consumer that are to be replayed or block their
	// key, in the order of their numbers.
	ReadWaiting(ctx context.Context, p ReadWaitingParams) (ReadWaitingResult, error)
	// MarkReplay sets whether a dead message is to be replayed, and its error. It reports whether
	// that has changed: of several processes that take a replay, one gets it.
	MarkReplay(ctx context.Context, p MarkReplayParams) (MarkReplayResult, error)
	// Doorbell is rung after commits that concern the relay. If one value is both an inbox.Store
	// and a storage.Store, it is the doorbell of both.
	Doorbell() *storage.Doorbell

	Operator
}

// BaseStore is embedded by every Store. It has defaults for the methods that Store gains after
// version 1, and for those that a store can do without.
type BaseStore[Tx any] struct{}

var _ interface{ mustEmbedBaseStore() } = BaseStore[any]{}

func (BaseStore[Tx]) mustEmbedBaseStore() {}

// Handled returns false, for stores that cannot tell: an event in a version that the consumer does
// not know then waits for a process that knows the version.
func (BaseStore[Tx]) Handled(context.Context, HandledParams) (HandledResult, error) {
	return HandledResult{}, nil
}

// ClaimAll returns storage.ErrUnsupported: events are claimed one by one.
func (BaseStore[Tx]) ClaimAll(context.Context, Tx, ClaimAllParams) (ClaimAllResult, error) {
	return ClaimAllResult{}, storage.ErrUnsupported
}

// BeginBatch returns an error that wraps storage.ErrUnsupported.
func (BaseStore[Tx]) BeginBatch(context.Context, Tx, BeginBatchParams) (BeginBatchResult, error) {
	return BeginBatchResult{}, fmt.Errorf(
		"the store cannot isolate the handlers of a batch; run outboxgen generate: %w",
		storage.ErrUnsupported)
}

// ReadAttempts returns storage.ErrUnsupported: the inbox calls CountFailure and rolls back.
func (BaseStore[Tx]) ReadAttempts(context.Context, ReadAttemptsParams) (ReadAttemptsResult, error) {
	return ReadAttemptsResult{}, storage.ErrUnsupported
}

// CheckDeadMessages returns storage.ErrUnsupported: parked messages stay listed until an operator
// replays or discards them.
func (BaseStore[Tx]) CheckDeadMessages(
	context.Context, CheckDeadMessagesParams,
) (CheckDeadMessagesResult, error) {
	return CheckDeadMessagesResult{}, storage.ErrUnsupported
}

// CountFailure returns storage.ErrUnsupported: the broker delivers an event as often as it takes.
func (BaseStore[Tx]) CountFailure(
	context.Context, Tx, CountFailureParams,
) (CountFailureResult, error) {
	return CountFailureResult{}, storage.ErrUnsupported
}

// BeginAttempt returns storage.ErrUnsupported: attempts are counted when they have failed.
func (BaseStore[Tx]) BeginAttempt(
	context.Context, BeginAttemptParams,
) (BeginAttemptResult, error) {
	return BeginAttemptResult{}, storage.ErrUnsupported
}

// EndAttempt returns storage.ErrUnsupported.
func (BaseStore[Tx]) EndAttempt(context.Context, Tx, EndAttemptParams) (EndAttemptResult, error) {
	return EndAttemptResult{}, storage.ErrUnsupported
}

// AddDeadMessage returns storage.ErrUnsupported: the broker keeps the message.
func (BaseStore[Tx]) AddDeadMessage(
	context.Context, Tx, AddDeadMessageParams,
) (AddDeadMessageResult, error) {
	return AddDeadMessageResult{}, storage.ErrUnsupported
}

// ReadWaiting returns storage.ErrUnsupported.
func (BaseStore[Tx]) ReadWaiting(context.Context, ReadWaitingParams) (ReadWaitingResult, error) {
	return ReadWaitingResult{}, storage.ErrUnsupported
}

// MarkReplay returns storage.ErrUnsupported: a replay lasts until its message is handled.
func (BaseStore[Tx]) MarkReplay(context.Context, MarkReplayParams) (MarkReplayResult, error) {
	return MarkReplayResult{}, storage.ErrUnsupported
}

// Forget returns storage.ErrUnsupported: nothing is forgotten.
func (BaseStore[Tx]) Forget(context.Context, ForgetParams) (ForgetResult, error) {
	return ForgetResult{}, storage.ErrUnsupported
}

// ListDeadMessages returns storage.ErrUnsupported.
func (BaseStore[Tx]) ListDeadMessages(
	context.Context, ListDeadMessagesParams,
) (ListDeadMessagesResult, error) {
	return ListDeadMessagesResult{}, storage.ErrUnsupported
}

// CountDeadMessages returns storage.ErrUnsupported.
func (BaseStore[Tx]) CountDeadMessages(
	context.Context, CountDeadMessagesParams,
) (CountDeadMessagesResult, error) {
	return CountDeadMessagesResult{}, storage.ErrUnsupported
}

// CountHandled returns storage.ErrUnsupported.
func (BaseStore[Tx]) CountHandled(context.Context, CountHandledParams) (CountHandledResult, error) {
	return CountHandledResult{}, storage.ErrUnsupported
}

// ReplayDeadMessages returns storage.ErrUnsupported.
func (BaseStore[Tx]) ReplayDeadMessages(
	context.Context, ReplayDeadMessagesParams,
) (ReplayDeadMessagesResult, error) {
	return ReplayDeadMessagesResult{}, storage.ErrUnsupported
}

// DiscardDeadMessages returns storage.ErrUnsupported.
func (BaseStore[Tx]) DiscardDeadMessages(
	context.Context, DiscardDeadMessagesParams,
) (DiscardDeadMessagesResult, error) {
	return DiscardDeadMessagesResult{}, storage.ErrUnsupported
}

// InTxParams are the parameters of Store.InTx.
type InTxParams[Tx any] struct {
	Run func(tx Tx) error
}

// InTxResult is the result of Store.InTx.
type InTxResult struct{}

// ClaimParams are the parameters of Store.Claim.
type ClaimParams struct {
	Consumer string
	Event    outbox.ID
}

// ClaimResult is the result of Store.Claim.
type ClaimResult struct {
	Claim Claim
}

// RedispatchParams are the parameters of Store.Redispatch.
type RedispatchParams struct {
	Causation outbox.ID // of the events to make due
}

// RedispatchResult is the result of Store.Redispatch.
type RedispatchResult struct {
	Due int // how many events were made due
}

// HandledParams are the parameters of Store.Handled.
type HandledParams struct {
	Consumer string
	Event    outbox.ID
}

// HandledResult is the result of Store.Handled.
type HandledResult struct {
	Handled bool
}

// ClaimAllParams are the parameters of Store.ClaimAll.
type ClaimAllParams struct {
	Consumer string
	Events   []outbox.ID
}

// ClaimAllResult is the result of Store.ClaimAll.
type ClaimAllResult struct {
	Fresh []outbox.ID // each once
}

// BeginBatchParams are the parameters of Store.BeginBatch.
type BeginBatchParams struct {
	Settings []string // the arguments of Inbox.KeepSettings; nil if it was not called
}

// BeginBatchResult is the result of Store.BeginBatch.
type BeginBatchResult struct {
	// Next is called before each handler. It clears the transaction-scoped state that the previous
	// handler left, and claims an event. If the transaction has ended, or the state cannot be
	// cleared, it returns an error and commits no claim.
	Next func(ctx context.Context, p ClaimParams) (fresh bool, err error)
}

// ReadAttemptsParams are the parameters of Store.ReadAttempts.
type ReadAttemptsParams struct {
	Consumer string
	Event    outbox.ID
	Version  int32
}

// ReadAttemptsResult is the result of Store.ReadAttempts.
type ReadAttemptsResult struct {
	Attempts int32
	Age      time.Duration // of the last attempt, by the database's clock
}

// CheckDeadMessagesParams are the parameters of Store.CheckDeadMessages.
type CheckDeadMessagesParams struct {
	Consumer string
	After    int64 // the highest number of the previous page, or 0
	Limit    int
}

// CheckDeadMessagesResult is the result of Store.CheckDeadMessages.
type CheckDeadMessagesResult struct {
	Handled map[int64]bool // for every message of the page, by its number
}

// CountFailureParams are the parameters of Store.CountFailure. Versions of one event are counted
// apart.
type CountFailureParams struct {
	Consumer string
	Event    outbox.ID
	Version  int32
}

// CountFailureResult is the result of Store.CountFailure.
type CountFailureResult struct {
	Attempts int32 // this one included
}

// BeginAttemptParams are the parameters of Store.BeginAttempt.
type BeginAttemptParams struct {
	Consumer string
	Event    outbox.ID
	Version  int32
	// Below allows an attempt after one that has never ended, if there were fewer than so many.
	Below int
}

// BeginAttemptResult is the result of Store.BeginAttempt.
type BeginAttemptResult struct {
	Begun bool // false if an earlier attempt has never ended, and Below does not allow another
}

// EndAttemptParams are the parameters of Store.EndAttempt.
type EndAttemptParams struct {
	Consumer string
	Event    outbox.ID
	Version  int32
}

// EndAttemptResult is the result of Store.EndAttempt.
type EndAttemptResult struct{}

// AddDeadMessageParams are the parameters of Store.AddDeadMessage. Of Dead, the store determines
// Number, DiedAt and Replays.
type AddDeadMessageParams struct {
	Dead DeadMessage
}

// AddDeadMessageResult is the result of Store.AddDeadMessage.
type AddDeadMessageResult struct{}

// ReadWaitingParams are the parameters of Store.ReadWaiting.
type ReadWaitingParams struct {
	Consumer string
	After    int64 // the number behind which to begin
	Limit    int
}

// ReadWaitingResult is the result of Store.ReadWaiting.
type ReadWaitingResult struct {
	Messages []DeadMessage
}

// MarkReplayParams are the parameters of Store.MarkReplay.
type MarkReplayParams struct {
	Consumer  string
	Event     outbox.ID
	Version   int32
	Replaying bool
	Error     string // that the dead message has from now on
}

// MarkReplayResult is the result of Store.MarkReplay.
type MarkReplayResult struct {
	Changed bool
}

// ForgetParams are the parameters of Operator.Forget.
type ForgetParams struct {
	Consumer  string
	Retention time.Duration // 0 keeps the records of all events
	After     outbox.ID     // the event behind which to begin; the zero ID for the first one
	Limit     int           // how many events to look at
}

// ForgetResult is the result of Operator.Forget.
type ForgetResult struct {
	Forgotten int
	Next      outbox.ID // where to go on, or the zero ID after the last event
}

// Claim says what a consumer may do with an event. The zero value is no claim.
type Claim int

const (
	// ClaimFresh: the consumer has not handled the event, and no other transaction can do so before
	// this one ends.
	ClaimFresh Claim = iota + 1
	// ClaimDuplicate: the consumer has handled the event.
	ClaimDuplicate
	// ClaimInFlight: another transaction is handling the event.
	ClaimInFlight
)

// String returns the claim in words.
func (c Claim) String() string {
	switch c {
	case ClaimFresh:
		return "fresh"
	case ClaimDuplicate:
		return "duplicate"
	case ClaimInFlight:
		return "in flight"
	default:
		return "no claim"
	}
}

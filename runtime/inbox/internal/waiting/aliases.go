package waiting

import "github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"

// The store's types have the same names here as in package inbox.
type (
	AddDeadMessageParams      = inboxstore.AddDeadMessageParams
	ChangeHeldParams          = inboxstore.ChangeHeldParams
	CheckDeadMessagesParams   = inboxstore.CheckDeadMessagesParams
	Claim                     = inboxstore.Claim
	ClaimParams               = inboxstore.ClaimParams
	CountFailureParams        = inboxstore.CountFailureParams
	DeadMessage               = inboxstore.DeadMessage
	DiscardDeadMessagesParams = inboxstore.DiscardDeadMessagesParams
	Filter                    = inboxstore.Filter
	HandledParams             = inboxstore.HandledParams
	Handler                   = inboxstore.Handler
	Hold                      = inboxstore.Hold
	HoldsParams               = inboxstore.HoldsParams
	InTxParams[Tx any]        = inboxstore.InTxParams[Tx]
	ListDeadMessagesParams    = inboxstore.ListDeadMessagesParams
	ListHoldsParams           = inboxstore.ListHoldsParams
	MarkReplayParams          = inboxstore.MarkReplayParams
	MeasureHoldsResult        = inboxstore.MeasureHoldsResult
	Outcome                   = inboxstore.Outcome
	ReadAttemptsParams        = inboxstore.ReadAttemptsParams
	ReadAttemptsResult        = inboxstore.ReadAttemptsResult
	ReadHeldParams            = inboxstore.ReadHeldParams
	ReadHeldResult            = inboxstore.ReadHeldResult
	ReadWaitingParams         = inboxstore.ReadWaitingParams
	ReplayDeadMessagesParams  = inboxstore.ReplayDeadMessagesParams
	SaveHoldParams            = inboxstore.SaveHoldParams
	SetAttemptsParams         = inboxstore.SetAttemptsParams
	State                     = inboxstore.State
	WaitingMessagesParams     = inboxstore.WaitingMessagesParams
)

// So do its constants.
const (
	ClaimDuplicate   = inboxstore.ClaimDuplicate
	ClaimInFlight    = inboxstore.ClaimInFlight
	OutcomeApplied   = inboxstore.OutcomeApplied
	OutcomeDuplicate = inboxstore.OutcomeDuplicate
	OutcomeIgnored   = inboxstore.OutcomeIgnored
	OutcomeParked    = inboxstore.OutcomeParked
	PolicyIgnore     = inboxstore.PolicyIgnore
	PolicyPark       = inboxstore.PolicyPark
	StateAny         = inboxstore.StateAny
)

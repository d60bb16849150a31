package inbox

import "github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"

// Handler receives messages from subscribers, possibly concurrently. [Inbox] implements it. Its one
// method has the signature of [Inbox.Handle].
type Handler = inboxstore.Handler

// Outcome is the result of a delivery, such as [OutcomeApplied] or [OutcomeParked].
type Outcome = inboxstore.Outcome

// The values of Outcome, which are described at [inboxstore.Outcome].
const (
	OutcomeFailed    = inboxstore.OutcomeFailed
	OutcomeApplied   = inboxstore.OutcomeApplied
	OutcomeDuplicate = inboxstore.OutcomeDuplicate
	OutcomeIgnored   = inboxstore.OutcomeIgnored
	OutcomeParked    = inboxstore.OutcomeParked
)

// Config configures an inbox and its handling of failures. To list its fields, run:
//
//	go doc github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore.Config
type Config = inboxstore.Config

// Catalogue lists the events of a service that a release knows. [inboxstore.Catalogue] lists its
// fields.
type Catalogue = inboxstore.Catalogue

// Policy specifies how to treat a message that a consumer cannot apply. [inboxstore.Policy]
// describes it.
type Policy = inboxstore.Policy

// The values of Policy, which are described at [inboxstore.Policy].
const (
	PolicyPark   = inboxstore.PolicyPark
	PolicyBlock  = inboxstore.PolicyBlock
	PolicyHold   = inboxstore.PolicyHold
	PolicyWait   = inboxstore.PolicyWait
	PolicyIgnore = inboxstore.PolicyIgnore
)

// Format describes how other systems send an event. [inboxstore.Format] lists its fields.
type Format = inboxstore.Format

// Store is the inbox's interface to a database whose transactions have type Tx. [inboxstore.Store]
// lists its methods.
type Store[Tx any] = inboxstore.Store[Tx]

// RetryConfig configures NewRetrier. [inboxstore.RetryConfig] lists its fields.
type RetryConfig = inboxstore.RetryConfig

package inbox

import "github.com/outboxgen/outboxgen/internal/store/inboxstore"

// Handler receives messages from subscribers, possibly concurrently. [inboxstore.Handler] lists its
// methods.
type Handler = inboxstore.Handler

// Maintained is a Handler with background work, such as *Inbox. [inboxstore.Maintained] lists its
// methods.
type Maintained = inboxstore.Maintained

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

// Config configures an inbox and its handling of failures. [inboxstore.Config] lists its fields.
type Config = inboxstore.Config

// Catalogue lists the events of a service that a release knows. [inboxstore.Catalogue] lists its
// fields.
type Catalogue = inboxstore.Catalogue

// Policy specifies how to treat a message that a consumer cannot apply. [inboxstore.Policy]
// describes it.
type Policy = inboxstore.Policy

// The values of Policy, which are described at [inboxstore.Policy].
const (
	PolicyDefault = inboxstore.PolicyDefault
	PolicyPark    = inboxstore.PolicyPark
	PolicyBlock   = inboxstore.PolicyBlock
	PolicyHold    = inboxstore.PolicyHold
	PolicyWait    = inboxstore.PolicyWait
	PolicyIgnore  = inboxstore.PolicyIgnore
)

// Format describes how other systems send an event. [inboxstore.Format] lists its fields.
type Format = inboxstore.Format

// Operator provides the administrative operations on the inbox and the dead inbox, which holds the
// messages that consumers gave up on. [inboxstore.Operator] lists its methods.
type Operator = inboxstore.Operator

// DeadMessage is a message that a consumer gave up on, as the broker delivered it.
// [inboxstore.DeadMessage] lists its fields.
type DeadMessage = inboxstore.DeadMessage

// State selects dead messages, waiting messages or both. [inboxstore.State] describes it.
type State = inboxstore.State

// The values of State, which are described at [inboxstore.State].
const (
	StateDead    = inboxstore.StateDead
	StateWaiting = inboxstore.StateWaiting
	StateAny     = inboxstore.StateAny
)

// Filter selects dead messages. [inboxstore.Filter] lists its fields.
type Filter = inboxstore.Filter

// DeadMessageCount counts the dead messages of one consumer and type. [inboxstore.DeadMessageCount]
// lists its fields.
type DeadMessageCount = inboxstore.DeadMessageCount

// HandledCount is the number of matching events of one consumer, which may be zero.
// [inboxstore.HandledCount] lists its fields.
type HandledCount = inboxstore.HandledCount

// Store is the inbox's interface to a database whose transactions have type Tx. [inboxstore.Store]
// lists its methods.
type Store[Tx any] = inboxstore.Store[Tx]

// TxOptions describe a handler's transaction. [inboxstore.TxOptions] describes it.
type TxOptions = inboxstore.TxOptions

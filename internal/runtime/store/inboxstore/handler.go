package inboxstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Handler receives messages from subscribers, possibly concurrently. If Handle returns nil, the
// message may be acknowledged; otherwise it must be redelivered. *inbox.Inbox implements Handler,
// and can be wrapped, for example to count deliveries.
type Handler interface {
	Handle(ctx context.Context, m *storage.Message) (Outcome, error)
}

// Maintained is a Handler with background work, such as *inbox.Inbox. A handler that wraps an
// inbox should embed it, so that it also implements Maintained.
type Maintained interface {
	Handler
	// Upkeep performs any background work that is due.
	Upkeep(ctx context.Context) error
	// Config returns the inbox's configuration.
	Config() Config
}

// Outcome is the result of a delivery.
type Outcome int

const (
	// OutcomeFailed means that handling returned an error and nothing changed.
	OutcomeFailed Outcome = iota
	// OutcomeApplied means that the handler's transaction committed.
	OutcomeApplied
	// OutcomeDuplicate means that an earlier delivery was applied or, with webhooks and the local
	// transport, parked.
	OutcomeDuplicate
	// OutcomeIgnored means that the consumer does not handle the event, that PolicyIgnore applied,
	// or that the message is for another consumer or precedes Config.Since.
	OutcomeIgnored
	// OutcomeParked means that the message was moved to the dead inbox.
	OutcomeParked
)

// String returns the name of the outcome.
func (o Outcome) String() string {
	switch o {
	case OutcomeFailed:
		return "failed"
	case OutcomeApplied:
		return "applied"
	case OutcomeDuplicate:
		return "duplicate"
	case OutcomeIgnored:
		return "ignored"
	case OutcomeParked:
		return "parked"
	default:
		return "unknown"
	}
}

// Result holds the values that Handler.Handle returned.
type Result struct {
	Outcome Outcome
	Err     error
}

// Commanded is an inbox, or a handler that embeds one.
type Commanded interface{ Commands() Commands }

// Commands has the operations of an inbox that the operators' commands and an erasure need. The
// methods are described where package inbox implements them.
type Commands interface {
	AwaitHandler(ctx context.Context, d DeadMessage) (applied bool, _ error)
	DeleteEmptyHolds(ctx context.Context, left []DeadMessage) error
	ReserveKeys(ctx context.Context, messages []DeadMessage, reserved bool) error
	Skip(ctx context.Context, event outbox.ID) error
	Predict(m *outbox.Message, unreadable error) (result, reason string)
}

// UpkeepInterval is how often the inbox's upkeep runs.
const UpkeepInterval = 5 * time.Second

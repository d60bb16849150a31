package inbox

import (
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Config says what becomes of messages that a consumer cannot apply, and how the inbox works. The
// zero value of a field selects its default. A catalogue says the same for each consumer, and
// generated code passes it on.
type Config struct {
	// MaxAttempts is how often the handler may fail on a message before OnFailure decides. Trouble
	// that is not the message's costs no attempt: the database cannot be reached, another delivery
	// of the event is being handled, the process is told to end. If the process is killed while it
	// handles a message that was delivered before, that counts as a failure, since the message may
	// be the cause. Defaults to no limit.
	MaxAttempts int
	// OnFailure is PolicyPark or PolicyBlock: what becomes of a message after MaxAttempts, and at
	// once if it cannot be decoded or the handler returned an outbox.Permanent error. Defaults to
	// PolicyPark.
	OnFailure Policy
	// Unknown is PolicyWait, PolicyIgnore or PolicyPark: what becomes of a message in a version
	// that this process does not know, of an event that it handles in another one, and of an event
	// that Catalogue should know and does not. Defaults to PolicyWait.
	Unknown Policy
	// Catalogue is what this release knows of the consumer's own service. Another event of that
	// service is one of a newer release, in which the consumer may handle it. Without a Catalogue,
	// such an event is ignored, as all events are that the consumer does not handle.
	Catalogue Catalogue
	// Imported lists the event names, such as order.placed, that each imported service had when it
	// was imported. Unknown applies to its other events, but they wait for five minutes at most.
	Imported map[string][]string
	// Sources are the services whose events the consumer handles. A message of another one is
	// parked, since its payload may mean something else; one without a source is accepted. Defaults
	// to any.
	Sources []string
	// Retention is how long the inbox remembers which events were handled. An event that is
	// delivered again later has its effect again. Defaults to for ever.
	Retention time.Duration
	// Batch is how many messages may be handled in one transaction. Those that arrive while others
	// are being handled form a batch, and none waits for it to fill. If one fails, each is handled
	// by itself. Defaults to 1.
	Batch int
}

// Catalogue is what a release knows of the events of a service.
type Catalogue struct {
	Service string // as the source of its messages
	Types   []outbox.PayloadType
	// Former are the names of events that the service had once, such as order.placed: messages of
	// them may still come.
	Former []string
}

// Policy says what becomes of a message that a consumer cannot apply.
type Policy int

const (
	// PolicyDefault stands for the default of the field.
	PolicyDefault Policy = iota
	// PolicyPark acknowledges the message and keeps it in the dead inbox, where an operator can
	// replay or discard it. Later events of its key go on.
	PolicyPark
	// PolicyBlock lists the message in the dead inbox, too, and leaves it with the broker: it is
	// tried again after the subscriber's greatest delay, and later events of its key wait. One that
	// has ended the process (ErrInterrupted) is tried again only if an operator replays it.
	PolicyBlock
	// PolicyWait leaves the message with the broker, until a process takes it that knows it.
	PolicyWait
	// PolicyIgnore acknowledges the message, which has no effect then.
	PolicyIgnore
)

// validate returns an error if a policy stands where it has no meaning, or a number is negative.
func (c Config) validate() error {
	switch {
	case c.MaxAttempts < 0 || c.Batch < 0 || c.Retention < 0:
		return fmt.Errorf("inbox: config: MaxAttempts %d, Batch %d or Retention %v is negative",
			c.MaxAttempts, c.Batch, c.Retention)
	case c.OnFailure > PolicyBlock:
		return fmt.Errorf("inbox: config: OnFailure is PolicyPark or PolicyBlock")
	case c.Unknown == PolicyBlock:
		return fmt.Errorf("inbox: config: Unknown is PolicyWait, PolicyIgnore or PolicyPark")
	}
	return nil
}

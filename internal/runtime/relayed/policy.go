package relayed

import (
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// HoldingText is part of the stored error of a row that a blocking consumer has not accepted. The
// status command of release 0.9 looks for it.
const HoldingText = "a consumer blocks the key until the event succeeds"

// Policy is what the consumers that refused an event have declared about its retries. Without a
// broker the relay makes those retries, so it follows the policy instead of its own settings.
type Policy struct {
	Blocks   bool // a consumer has on_failure: block
	HasLimit bool // a consumer has max_attempts, and counts the attempts itself
	// Retries reports that an inbox has refused the event. With a broker it would retry the event
	// for ever, so the relay's default limit does not apply. A limit that a user has set does.
	Retries bool
	// MinDelay and MaxDelay are the longest backoff that a consumer has declared, or zero.
	MinDelay, MaxDelay time.Duration
	// IsMixed reports that another consumer, which has not declared a backoff, refused too.
	IsMixed bool
}

// Insists reports whether the relay must keep offering the event after its own attempts.
func (p Policy) Insists() bool { return p.Blocks || p.HasLimit }

// Delay returns the delay after a number of attempts. It is usual unless a backoff is declared.
func (p Policy) Delay(attempts int, usual time.Duration) time.Duration {
	if p.MaxDelay == 0 {
		return usual
	}
	declared := waits.Backoff(attempts, p.MinDelay, p.MaxDelay)
	if p.IsMixed { // a short backoff must not use up the other consumer's attempts
		return max(declared, usual)
	}
	return declared
}

// Join returns the policy for a delivery that several consumers have refused.
func Join(all ...Policy) (joined Policy) {
	for _, p := range all {
		joined.Blocks = joined.Blocks || p.Blocks
		joined.HasLimit = joined.HasLimit || p.HasLimit
		joined.Retries = joined.Retries || p.Retries
		joined.MinDelay = max(joined.MinDelay, p.MinDelay)
		joined.MaxDelay = max(joined.MaxDelay, p.MaxDelay)
		joined.IsMixed = joined.IsMixed || p.IsMixed || p.MaxDelay == 0
	}
	joined.IsMixed = joined.IsMixed && joined.MaxDelay > 0
	return joined
}

// WithPolicy returns an error with the text of err, for which PolicyOf returns p. It returns nil if
// err is nil.
func WithPolicy(err error, p Policy) error {
	if err == nil || p == (Policy{}) {
		return err
	}
	return &policyError{err, p}
}

// PolicyOf returns the policy of a publisher's error, or the zero Policy.
func PolicyOf(err error) Policy {
	if e, ok := errors.AsType[*policyError](err); ok {
		return e.policy
	}
	return Policy{}
}

type policyError struct {
	error
	policy Policy
}

func (e *policyError) Unwrap() error { return e.error }

// Insistence says of which events a publisher's consumers may have a policy that insists. The relay
// needs to know that after a crash, when it has no refusal to read the policy from. Publishers
// embed an Insistence under an unexported alias.
type Insistence struct{ covers func(event string) bool }

// InsistOn returns the Insistence for the event names that covers accepts.
func InsistOn(covers func(event string) bool) Insistence { return Insistence{covers} }

func (i Insistence) mayInsist(event string) bool { return i.covers != nil && i.covers(event) }

// MayInsist reports whether a publisher embeds an Insistence that covers an event's name.
func MayInsist(publisher any, event string) bool {
	p, ok := publisher.(interface{ mayInsist(string) bool })
	return ok && p.mayInsist(event)
}

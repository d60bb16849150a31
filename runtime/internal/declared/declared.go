// Package declared passes a consumer's failure policy from its inbox to the subscriber or sender
// that retries its messages.
package declared

import (
	"errors"

	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
)

// Limits returns a consumer's policy without its backoff. The backoff applies only if the message
// is to blame for a failure, so that a short outage of the database does not cause a long delay.
func Limits(c *inboxstore.Config) relayed.Policy {
	return relayed.Policy{
		Blocks: c.OnFailure == inboxstore.PolicyBlock, HasLimit: c.MaxAttempts > 0, Retries: true,
	}
}

// OfHandler returns the Limits of a handler that is or embeds an inbox, or else the zero policy.
func OfHandler(handler any) relayed.Policy {
	h, ok := handler.(interface{ Config() inboxstore.Config })
	if !ok {
		return relayed.Policy{}
	}
	config := h.Config()
	return Limits(&config)
}

// Carrier holds the policy for one failure. An inbox's error embeds a Carrier under an unexported
// alias, so the policy also passes through handlers that wrap an inbox.
type Carrier struct {
	policy relayed.Policy
	isSet  bool
}

// Carry returns the Carrier of a policy.
func Carry(p relayed.Policy) Carrier { return Carrier{p, true} }

func (c Carrier) carrier() Carrier { return c }

// OfFailure returns the policy for a message that a handler has not accepted.
func OfFailure(handler any, err error) relayed.Policy {
	var failed interface{ carrier() Carrier }
	if errors.As(err, &failed) && failed.carrier().isSet {
		return failed.carrier().policy
	}
	// The message has not reached the inbox, which therefore cannot count the failure.
	return relayed.Policy{Blocks: OfHandler(handler).Blocks}
}

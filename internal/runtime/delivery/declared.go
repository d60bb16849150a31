package delivery

import (
	"errors"
	"log/slog"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// This file passes what a consumer has declared, such as its failure policy, from its inbox
// to the subscriber or sender that retries its messages.

// Carrier holds the policy for one failure. An inbox's error embeds a Carrier under an unexported
// alias, so the policy also passes through handlers that wrap an inbox.
type Carrier struct {
	policy relayed.Policy
	isSet  bool
}

// Carry returns the Carrier of a policy.
func Carry(p relayed.Policy) Carrier { return Carrier{p, true} }

func (c Carrier) carrier() Carrier { return c }

// DeclaredLimits returns a consumer's policy without its backoff. The backoff applies only if the
// message is to blame for a failure, so that a short outage of the database does not cause a long
// delay.
func DeclaredLimits(blocks bool, maxAttempts int) relayed.Policy {
	return relayed.Policy{Blocks: blocks, HasLimit: maxAttempts > 0, Retries: true}
}

// CarriedBy returns the policy that an inbox has put into its error, if any.
func CarriedBy(err error) (_ relayed.Policy, ok bool) {
	var failed interface{ carrier() Carrier }
	if !errors.As(err, &failed) {
		return relayed.Policy{}, false
	}
	return failed.carrier().policy, failed.carrier().isSet
}

// LoggerOf returns the logger for the lines about m, which names the event and some of its headers.
func LoggerOf(log *slog.Logger, m *outbox.Message, headers []string) *slog.Logger {
	return logs.WithHeaders(log.With("event", m.TypeName(), "id", m.ID), headers, m.Headers)
}

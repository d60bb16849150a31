package delivery

import (
	"errors"
	"log/slog"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// This file passes what a consumer has declared, such as its failure policy, from its inbox
// to the subscriber or sender that retries its messages.

// DeclaredLimits returns a consumer's policy without its backoff. The backoff applies only if the
// message is to blame for a failure, so that a short outage of the database does not cause a long
// delay.
func DeclaredLimits(c *inboxstore.Config) relayed.Policy {
	return relayed.Policy{
		Blocks: c.OnFailure == inboxstore.PolicyBlock, HasLimit: c.MaxAttempts > 0, Retries: true,
	}
}

// configured is a handler that is or embeds an inbox.
type configured interface{ Config() inboxstore.Config }

// PolicyOfHandler returns the Limits of a handler that is or embeds an inbox, or else the zero
// policy.
func PolicyOfHandler(handler any) relayed.Policy {
	h, ok := handler.(configured)
	if !ok {
		return relayed.Policy{}
	}
	config := h.Config()
	return DeclaredLimits(&config)
}

// Propagated returns the names of the headers that a consumer takes from m. It takes none from an
// external event, because its sender could name any tenant.
func Propagated(c *inboxstore.Config, m *storage.Message) []string {
	isExternal := func(f inboxstore.Format) bool { return f.External && f.Event == m.TypeName() }
	if len(c.Propagate) == 0 || slices.ContainsFunc(c.Formats, isExternal) {
		return nil
	}
	return c.Propagate
}

// LoggerOf returns the logger for a handler's lines about m, which names the event and its headers.
func LoggerOf(log *slog.Logger, handler any, m *storage.Message) *slog.Logger {
	var names []string
	if h, ok := handler.(configured); ok {
		config := h.Config()
		names = Propagated(&config, m)
	}
	return logs.WithHeaders(log.With("event", m.TypeName(), "id", m.ID), names, m.Headers)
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

// PolicyOfFailure returns the policy for a message that a handler has not accepted.
func PolicyOfFailure(handler any, err error) relayed.Policy {
	var failed interface{ carrier() Carrier }
	if errors.As(err, &failed) && failed.carrier().isSet {
		return failed.carrier().policy
	}
	// The message has not reached the inbox, which therefore cannot count the failure.
	return relayed.Policy{Blocks: PolicyOfHandler(handler).Blocks}
}

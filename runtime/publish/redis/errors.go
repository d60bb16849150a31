package outboxredis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// refusal is an error that lasts until someone changes the server or the URL.
type refusal string

func (r refusal) Error() string { return string(r) }

// hasReply reports whether err is a reply of the server that starts with one of the prefixes.
func hasReply(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && slices.ContainsFunc(prefixes,
		func(prefix string) bool { return strings.HasPrefix(reply.Error(), prefix) })
}

// isFailure reports whether err is more than an empty reply.
func isFailure(err error) bool { return err != nil && !errors.Is(err, redis.Nil) }

func isRejectedLogin(err error) bool { return hasReply(err, "WRONGPASS", "NOAUTH") }

func isRefusal(err error) bool {
	isRefused := errors.As(err, new(refusal)) || hasReply(err, "NOPERM", "WRONGTYPE", "ERR")
	return isRefused && !hasReply(err, "ERR max number of clients")
}

// withoutArguments shortens the reply to an unknown command, which quotes the command's arguments.
// They may be a password or a part of an event.
func withoutArguments(err error) error {
	if hasReply(err, "ERR unknown command") {
		text, _, _ := strings.Cut(err.Error(), ", with args")
		return refusal(text + "; use Redis 7.0 or later, and do not rename this command")
	}
	return err
}

// setupError marks err, which may be nil, as Transport.Ensure and Transport.Check require.
func setupError(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("outboxredis: %w", err)
	switch {
	case isRejectedLogin(err):
		return broker.Credentials(err)
	case isRefusal(err):
		return err
	}
	return cmp.Or(broker.CertificateError(err), outbox.Unreachable(err))
}

// markCredentials is for running publishers and subscribers, which retry after every error.
func markCredentials(err error) error { return broker.MarkCredentials(err, isRejectedLogin(err)) }

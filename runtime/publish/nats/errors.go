package outboxnats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errClosed = fmt.Errorf("the NATS connection is closed for good; restart the process, and "+
	"connect with nats.MaxReconnects(-1): %w", outbox.ErrPublisherClosed)

// errNotStored describes a replicated stream of server 2.10, which remembers the id of a message
// that it refused until the duplicate window has passed.
var errNotStored = errors.New("the stream reports a duplicate of a message that it did not store")

// unreachable are errors of the client that mean a broker which could not be asked.
var unreachable = []error{
	errNotStored,
	nats.ErrConnectionClosed, nats.ErrConnectionDraining, nats.ErrConnectionReconnecting,
	nats.ErrDisconnected,
	nats.ErrPermissionViolation, nats.ErrReconnectBufExceeded, nats.ErrStaleConnection,
	nats.ErrNoServers, nats.ErrTimeout, nats.ErrInvalidConnection,
	jetstream.ErrTooManyStalledMsgs, jetstream.ErrAsyncPublishTimeout,
	jetstream.ErrJetStreamNotEnabled, jetstream.ErrJetStreamNotEnabledForAccount,
	context.DeadlineExceeded, // of the client's own, if ctx has none
}

// permanent lists the errors that every retry would meet again, apart from a message's size.
var permanent = []error{nats.ErrBadSubject, nats.ErrBadHeaderMsg, jetstream.ErrInvalidSubject}

const codeMessageTooLarge jetstream.ErrorCode = 10054

// unavailable are those of the server's error codes (nats-server, server/errors.json) that would
// meet any message.
var unavailable = []jetstream.ErrorCode{
	10002, // resource limits exceeded for account
	10008, // JetStream system temporarily unavailable
	10009, // JetStream cluster can not handle request
	10023, // insufficient resources
	10028, // insufficient memory resources available
	10047, // insufficient storage resources available
	10077, // the stream could not store it: it is full, or its disk is
	10109, // stream is sealed
	10118, // stream is offline
	10158, // a message with this id is still being replicated
	10167, // too many requests
}

// publishError marks err as outbox.Publisher requires.
func publishError(ctx context.Context, err error) error {
	err = classify(ctx, fmt.Errorf("outboxnats: publish: %w", err))
	if ctx.Err() != nil || isAny(err, []error{outbox.ErrPermanent, outbox.ErrUnreachable}) {
		return err
	}
	return outbox.Doubtful(err)
}

// classify marks err if it is known to be permanent or an outage.
func classify(ctx context.Context, err error) error {
	code, tooLarge := jetstream.ErrorCode(0), false
	if api, ok := errors.AsType[*jetstream.APIError](err); ok {
		code = api.ErrorCode
		// The description comes with the code of a full stream.
		tooLarge = code == codeMessageTooLarge || api.Description == "message too large"
	}
	network := (*net.OpError)(nil)
	switch {
	case ctx.Err() != nil:
		return err
	case tooLarge, errors.Is(err, nats.ErrMaxPayload):
		return outbox.Permanent(broker.TooLarge(err))
	case isAny(err, permanent):
		return outbox.Permanent(err)
	case isAny(err, unreachable), errors.As(err, &network), slices.Contains(unavailable, code):
		return outbox.Unreachable(err)
	default:
		return err
	}
}

// setupError marks err as transport.Transport requires.
func setupError(err error) error {
	if err == nil || errors.Is(err, nats.ErrPermissionViolation) {
		return err
	}
	if errors.Is(err, nats.ErrNoResponders) { // JetStream may be starting
		return outbox.Unreachable(explainNoResponders(err))
	}
	return classify(context.Background(), err)
}

var errNoJetStream = errors.New("JetStream does not answer; unless it is starting, run the " +
	"server with -js or, on a leaf node, set " + domainVariable + " to the domain that has " +
	"the streams")

// explainNoResponders names the causes if err says that nothing has answered a request to manage
// JetStream. A client cannot tell those causes apart.
func explainNoResponders(err error) error {
	if !errors.Is(err, nats.ErrNoResponders) || errors.Is(err, errNoJetStream) {
		return err
	}
	return fmt.Errorf("%w: %w", err, errNoJetStream)
}

var unauthenticated = []error{
	nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired,
	nats.ErrNkeysNotSupported,
}

// markCredentials adds the reason to err if conn is down because its login was rejected.
func markCredentials(conn *nats.Conn, err error) error {
	if last := conn.LastError(); last != nil && !conn.IsConnected() &&
		errors.Is(connectError(last), broker.ErrCredentials) {
		return fmt.Errorf("%w: %w", err, broker.Credentials(last))
	}
	return err
}

// explainBuffer rewords the error of a client that buffers nothing while it reconnects.
func explainBuffer(err error) error {
	if errors.Is(err, nats.ErrReconnectBufExceeded) {
		return fmt.Errorf("outboxnats: %w", nats.ErrConnectionReconnecting)
	}
	return err
}

// connectError is like setupError for the reason that there is no connection.
func connectError(err error) error {
	switch certificate := broker.CertificateError(err); {
	case certificate != nil:
		err = certificate
	case isAny(err, unauthenticated):
		err = broker.Credentials(err)
	case !errors.Is(err, nats.ErrSecureConnWanted):
		err = outbox.Unreachable(err)
	}
	return fmt.Errorf("outboxnats: connect: %w", err)
}

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

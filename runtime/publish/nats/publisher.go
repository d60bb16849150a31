package outboxnats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// PublisherConfig configures a Publisher. The zero value of a field selects its default.
type PublisherConfig struct {
	// MaxAttempts is how many times a message is sent while its subject has no responder, as during
	// a leader election. After the last attempt Publish returns an error that wraps
	// outbox.ErrUnreachable. Defaults to 3.
	MaxAttempts int
	// RetryDelay is the time between these attempts. Defaults to 250 ms.
	RetryDelay time.Duration
	// Codec encodes the events of topics with framing: none. Without it, they stay pending. In a
	// Transport it defaults to the service's.
	Codec transport.Codec
	// AcceptLoss lets the relay publish to a topic whose events the broker would lose; see
	// CheckDurability. TransportConfig.AcceptLoss implies it.
	AcceptLoss bool
}

func (c PublisherConfig) withDefaults() PublisherConfig {
	c.MaxAttempts = cmp.Or(c.MaxAttempts, 3)
	c.RetryDelay = cmp.Or(c.RetryDelay, 250*time.Millisecond)
	return c
}

func (c PublisherConfig) validate() error {
	var errs []error
	if c.MaxAttempts < 1 {
		errs = append(errs, fmt.Errorf(
			"outboxnats: config: MaxAttempts is %d, want at least 1", c.MaxAttempts))
	}
	if c.RetryDelay < 0 {
		errs = append(errs, fmt.Errorf(
			"outboxnats: config: RetryDelay is %v; it must not be negative", c.RetryDelay))
	}
	return errors.Join(errs...)
}

// Publisher publishes events to JetStream as CloudEvents 1.0 in binary mode, with the topic as the
// subject. The message id (Nats-Msg-Id) is <id>/<name>@<version>, so a stream drops repeats within
// its duplicate window but keeps every version of an event. If the stream drops a message that has
// another body, such as a correction, the Publisher sends it again with a hash of the body after
// the message id. A Publisher is safe for concurrent use.
type Publisher struct {
	js          jetstream.JetStream
	async       jetstream.JetStream // for batches
	attempts    int
	retryDelay  time.Duration
	watch       watch
	encoder     codecs.Encoder
	acceptsLoss bool

	unheard   atomic.Uint64 // counts the publishes that found no responder
	isUnheard atomic.Bool   // no publish has been acknowledged since
	created   sync.Map      // by stream, the time of its creation
	described sync.Map      // the topics whose stream is in created
}

var _ outbox.Publisher = (*Publisher)(nil)

// NewPublisher returns a publisher, or an error if config is invalid. The caller owns the
// connection. Connect with nats.MaxReconnects(-1), because a connection that gives up stays closed.
// To leave a silent server in time, also set nats.PingInterval and nats.FlusherTimeout to 10 s.
// With nats.ReconnectBufSize(-1), an event that is sent just as a server fails cannot arrive ahead
// of an earlier one that the server has lost.
//
// NewPublisher wraps the connection's asynchronous error handler to detect permission errors. If
// the handler is replaced later, a forbidden publish blocks until its context is done. Create one
// publisher per connection.
func NewPublisher(js jetstream.JetStream, config PublisherConfig) (*Publisher, error) {
	config = config.withDefaults()
	if err := config.validate(); err != nil {
		return nil, err
	}
	async, err := asynchronous(js.Conn())
	if err != nil {
		return nil, fmt.Errorf("outboxnats: new publisher: %w", err)
	}
	p := &Publisher{
		js: js, async: async, attempts: config.MaxAttempts, retryDelay: config.RetryDelay,
		encoder: codecs.Encoder{Codec: config.Codec}, acceptsLoss: config.AcceptLoss,
	}
	nc := js.Conn()
	own := nc.ErrorHandler()
	nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) {
		p.watch.denied(err)
		if own != nil {
			own(nc, sub, err)
		}
	})
	return p, nil
}

// Publish returns nil once a stream has acknowledged the message. Its errors wrap
//
//   - outbox.ErrUnreachable if the failure is not the event's fault: the connection is down,
//     JetStream does not respond, the subject has no stream or is forbidden, or the stream is full,
//     sealed or overloaded. During a reconnect Publish fails immediately and buffers nothing;
//   - outbox.ErrPublisherClosed as well, if the connection is closed permanently;
//   - outbox.ErrPermanent if the message is too large, the topic is not a valid subject, or a
//     header has the reserved prefix Nats-;
//   - ctx.Err() if ctx is done first. The message may have been stored;
//   - none of these if the message was refused for another reason, or the reply did not come from a
//     stream. Such errors are [outbox.Doubtful].
//
// Publish also returns the errors of PublisherConfig.Codec. It does not retain m.
func (p *Publisher) Publish(ctx context.Context, m *outbox.Message) error {
	m, err := p.encoder.Encode(ctx, m)
	if err != nil {
		return err
	}
	msg, err := messageOf(m)
	if err != nil {
		return outbox.Permanent(fmt.Errorf("outboxnats: publish: %w", err))
	}
	connected, release := p.watch.whileConnected(ctx, p.js.Conn(), m.Topic)
	defer release()
	ack, err := p.send(ctx, connected, m, msg)
	if isDropped(ack, err) {
		return p.publishCorrection(ctx, connected, m, ack)
	}
	return err
}

// send publishes msg, which encodes m, and returns the stream's answer and its outcome.
func (p *Publisher) send(
	ctx, connected context.Context, m *outbox.Message, msg *nats.Msg,
) (ack *jetstream.PubAck, err error) {
	positions := p.newRecorder()
	for n := 1; ; n++ {
		if err := p.confirm(ctx); err != nil {
			return nil, err
		}
		ack, err = p.js.PublishMsg(connected, msg, jetstream.WithRetryAttempts(0))
		if !errors.Is(err, jetstream.ErrNoStreamResponse) {
			break
		}
		p.noteUnheard()
		if n >= p.attempts || !waits.Sleep(connected, p.retryDelay) {
			break
		}
	}

	if err = p.outcome(ctx, connected, msg.Subject, ack, err); err == nil {
		positions.record(ctx, m, msg, ack)
	}
	return ack, err
}

// confirm returns nil if messages may be sent on the present connection. The caller has begun to
// watch that connection, and stops sending when it ends.
func (p *Publisher) confirm(ctx context.Context) error {
	err := p.ready()
	if err == nil {
		if err := outbox.ConfirmPositions(ctx, nil); err != nil {
			return fmt.Errorf("outboxnats: publish: %w", err)
		}
		err = p.ready() // the check may have taken some time
	}
	if err != nil {
		return outbox.Unreachable(fmt.Errorf("outboxnats: publish: %w", err))
	}
	return nil
}

// outcome returns what an answer, or its absence, means to the relay.
func (p *Publisher) outcome(
	ctx, connected context.Context, subject string, ack *jetstream.PubAck, err error,
) error {
	if err := p.explain(connected, subject, ack, err); err != nil {
		return publishError(ctx, err)
	}
	return nil
}

// ready returns why nothing can be sent now.
func (p *Publisher) ready() error {
	switch status := p.js.Conn().Status(); status {
	case nats.CONNECTED:
		return nil
	case nats.CLOSED:
		return markCredentials(p.js.Conn(), errClosed)
	default:
		return markCredentials(p.js.Conn(), fmt.Errorf("the connection is %s", status))
	}
}

// explain returns nil if a stream has acknowledged a message, and otherwise what went wrong, as far
// as it can be found out. The context connected is that of the publish (watch.whileConnected).
func (p *Publisher) explain(
	connected context.Context, subject string, ack *jetstream.PubAck, err error,
) error {
	if err == nil && ack.Sequence == 0 && ack.Duplicate {
		err = errNotStored
	}
	if err == nil && ack.Sequence == 0 {
		err = jetstream.ErrInvalidJSAck // of somebody who echoes payloads, perhaps
	}
	if errors.Is(err, jetstream.ErrNoStreamResponse) {
		err = p.explainSilence(connected, subject, err)
	}
	if err != nil && connected.Err() != nil {
		err = context.Cause(connected)
	}
	if last := p.js.Conn().LastError(); errors.Is(err, context.DeadlineExceeded) &&
		errors.Is(last, nats.ErrPermissionViolation) {
		// Perhaps it says that the user may not receive answers.
		err = fmt.Errorf("%w; the server's last error was: %w", err, last)
	}
	return err
}

// explainSilence asks JetStream whether there is a stream for the subject: nobody answers either
// way, while the server starts and when the stream is missing.
func (p *Publisher) explainSilence(ctx context.Context, subject string, silence error) error {
	_, err := p.js.StreamNameBySubject(ctx, subject)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return outbox.Unreachable(fmt.Errorf("no stream listens to the subject: %w", err))
	}
	return outbox.Unreachable(errors.Join(silence, explainNoResponders(err)))
}

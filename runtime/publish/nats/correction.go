package outboxnats

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A producer can correct an event by enqueueing another payload under the same id, which a stream
// drops within its duplicate window. Adding the payload's hash to every Nats-Msg-Id would prevent
// that, but other subscribers and earlier releases rely on the header's form. The publisher
// therefore adds the hash only to a message that the stream has dropped and does not have.

// hashSeparator precedes the hash in the message id of a correction.
const hashSeparator = "#outboxgen-"

// withoutHash returns the message id that a correction shares with the message that it corrects.
// An inbox that identifies events by that id then applies only one of them.
func withoutHash(messageID string) string {
	id, _, _ := strings.Cut(messageID, hashSeparator)
	return id
}

// isDropped reports whether a stream has acknowledged a message without storing it.
func isDropped(ack *jetstream.PubAck, err error) bool { return err == nil && ack.Duplicate }

// publishCorrection publishes m under a longer message id, unless the message for which the stream
// dropped m has the same body.
func (p *Publisher) publishCorrection(
	ctx, connected context.Context, m *outbox.Message, dropped *jetstream.PubAck,
) error {
	msg, _ := messageOf(m) // it has been encoded before
	if p.hasBody(connected, dropped, msg.Data) {
		return nil
	}
	sum := sha256.Sum256(msg.Data)
	msg.Header.Set(jetstream.MsgIDHeader,
		fmt.Sprintf("%s%s%x", cloudevents.MessageID(m), hashSeparator, sum[:16]))
	_, err := p.send(ctx, connected, m, msg)
	return err
}

// hasBody reports whether an acknowledged message has the given body. It returns false if the
// message is gone or cannot be read, because a duplicate does less harm than a lost correction.
func (p *Publisher) hasBody(ctx context.Context, ack *jetstream.PubAck, body []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout(ctx))
	defer cancel()
	stored, err := p.getMessage(ctx, ack.Stream, ack.Sequence)
	return err == nil && bytes.Equal(stored.Data, body)
}

// lookupTimeout leaves half of the time for the publish that may follow a lookup.
func lookupTimeout(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) / 2
	}
	return maxLatency
}

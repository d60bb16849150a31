package transport

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Codec converts payloads on the topics for which the catalogue declares a codec. The module
// runtime/registry implements it. Its methods may be called concurrently.
type Codec interface {
	// Encode returns the body of a message whose Schema is set. Its errors have the same meaning as
	// those of an outbox.Publisher.
	Encode(ctx context.Context, m *outbox.Message) (body []byte, contentType string, err error)
	// Decode is a subscribe.Decoder.
	Decode(ctx context.Context, m *outbox.Message) ([]byte, error)
	// Check compares the catalogue with its schemas. An error means that the check is
	// incomplete, and wraps outbox.ErrUnreachable if that is temporary.
	Check(ctx context.Context) ([]Finding, error)
	// Variables returns the names of the environment variables that the codec recognises.
	Variables() []string
}

// CheckCodecs returns an error if any topic has a codec.
func (Base) CheckCodecs(t Topology) error {
	if len(t.CodecTopics) == 0 {
		return nil
	}
	return fmt.Errorf("topic %s has a codec, which this transport does not support; "+
		"remove the codec from the catalogue, or use Kafka; with framing: none, the latest "+
		"modules for NATS, RabbitMQ, Redis and Pub/Sub support it too", t.CodecTopics[0])
}

// Package codecs applies a service's codec for the transports, which then only carry bytes and a
// content type. Other modules import it, and may be older than this one, so its API must stay
// compatible.
package codecs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Encoder encodes messages before a publisher sends them.
type Encoder struct {
	// Codec may be nil. The events that need it are then held.
	Codec transport.Codec
	// Framed reports that the broker also carries messages in a schema registry's framing.
	Framed bool
}

// Check implements transport.Transport.CheckCodecs.
func (e Encoder) Check(t transport.Topology) error {
	for _, topic := range t.CodecTopics {
		isPlain := func(p outbox.PayloadType) bool {
			return p.Topic == topic && p.Schema.Framing == external.NoFraming
		}
		switch {
		case !e.Framed && !slices.ContainsFunc(t.Types, isPlain):
			return fmt.Errorf("topic %s has a codec with a schema registry's framing, which this "+
				"transport does not support; use Kafka, or codec: protobuf with framing: none",
				topic)
		case e.Codec == nil:
			return fmt.Errorf("topic %s has a codec, but this program has none; set "+
				"service.Config.Codec to outboxregistry.FromEnv(events.PayloadTypes())", topic)
		}
	}
	return nil
}

// errNoCodec is retried soon, since in a rolling deploy the next relay has a codec.
var errNoCodec = outbox.RetryAfter(outbox.Held(errors.New(
	"the event needs a codec; set service.Config.Codec or PublisherConfig.Codec")), 10*time.Second)

func (e Encoder) needsCodec(m *outbox.Message) bool {
	return m.Schema.Framing != "" || e.Framed && m.Schema != outbox.Schema{}
}

// Encode returns m, or a copy with the encoded payload. Its errors are those of a publisher.
func (e Encoder) Encode(ctx context.Context, m *outbox.Message) (_ *outbox.Message, err error) {
	switch {
	case !e.needsCodec(m):
		return m, nil
	case e.Codec == nil:
		return nil, errNoCodec
	}
	encoded := *m
	encoded.Payload, encoded.ContentType, err = e.Codec.Encode(ctx, m)
	return &encoded, err
}

// PublishBatch passes the messages that can be encoded to publish, and returns a result for each
// message of the batch.
func (e Encoder) PublishBatch(
	ctx context.Context, batch []*outbox.Message,
	publish func(context.Context, []*outbox.Message) []error,
) []error {
	if !slices.ContainsFunc(batch, e.needsCodec) {
		return publish(ctx, batch)
	}
	errs := make([]error, len(batch))
	ready := make([]*outbox.Message, 0, len(batch))
	for i, m := range batch {
		m, errs[i] = e.Encode(ctx, m)
		if errs[i] == nil {
			ready = append(ready, m)
		}
	}
	results := publish(ctx, ready)
	for i := range errs {
		if errs[i] == nil {
			errs[i], results = results[0], results[1:]
		}
	}
	return errs
}

// RefusePlain is for publishers that send only JSON. It holds an event that must be plain Protobuf,
// because its consumers could not read JSON.
func RefusePlain(m *outbox.Message) error {
	if m.Schema.Framing == "" {
		return nil
	}
	return outbox.Held(errors.New("this transport does not support plain Protobuf; " +
		"publish the topic to Kafka, NATS, RabbitMQ, Redis or Pub/Sub"))
}

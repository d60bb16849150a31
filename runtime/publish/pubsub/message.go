package outboxpubsub

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// binding is the Pub/Sub binding of CloudEvents. Pub/Sub reserves the names that start with goog.
var binding = cloudevents.Binding{Prefix: "ce-", ContentType: "Content-Type", Reserved: "goog"}

// These are Pub/Sub's limits on a message.
const (
	maxAttributes  = 100
	maxNameBytes   = 256
	maxValueBytes  = 1024              // also of an ordering key
	maxMessageSize = 10_000_000 - 1000 // leaves room in the request for the topic's name
)

// encode returns the message for an event, or an error if Pub/Sub would refuse it.
func encode(m *outbox.Message) (*pubsubpb.PubsubMessage, error) {
	attributes := map[string]string{}
	body, err := binding.EncodeMessage(m, func(name, value string) {
		// A trace's optional context must not cost the event.
		isOptional := strings.EqualFold(name, "tracestate") || strings.EqualFold(name, "baggage")
		if len(value) <= maxValueBytes || !isOptional {
			attributes[name] = value
		}
	})
	if err != nil {
		return nil, err
	}
	if len(attributes) > maxAttributes {
		delete(attributes, relayed.EnqueuedHeader) // the producer did not ask for it
	}
	message := &pubsubpb.PubsubMessage{Data: body, Attributes: attributes, OrderingKey: m.Key}
	if m.Key != "" && m.KeyScope != "" { // or one store's failing event would hold up another's
		message.OrderingKey = m.KeyScope + "/" + m.Key
	}
	return message, checkLimits(message)
}

func checkLimits(m *pubsubpb.PubsubMessage) error {
	if len(m.OrderingKey) > maxValueBytes || !utf8.ValidString(m.OrderingKey) {
		return fmt.Errorf("the ordering key has %d bytes, but Pub/Sub allows %d of valid UTF-8",
			len(m.OrderingKey), maxValueBytes)
	}
	if len(m.Attributes) > maxAttributes {
		return fmt.Errorf("the message has %d attributes, but Pub/Sub allows %d",
			len(m.Attributes), maxAttributes)
	}
	for name, value := range m.Attributes {
		if len(name) > maxNameBytes {
			return fmt.Errorf("an attribute's name has %d bytes, but Pub/Sub allows %d",
				len(name), maxNameBytes)
		}
		if len(value) > maxValueBytes || !utf8.ValidString(value) {
			return fmt.Errorf("the attribute %q has %d bytes, but Pub/Sub allows %d of valid UTF-8",
				name, len(value), maxValueBytes)
		}
	}
	if size := proto.Size(m); size > maxMessageSize {
		return broker.TooLarge(
			fmt.Errorf("the message has %d bytes, but Pub/Sub allows %d", size, maxMessageSize))
	}
	return nil
}

// decode returns the Message and Err of a subscribe.Delivery.
func decode(topic string, in *pubsubpb.PubsubMessage) (*outbox.Message, error) {
	m, err := binding.DecodeRecord(cloudevents.Record{
		Topic: topic, Body: in.GetData(), Key: []byte(in.GetOrderingKey()),
		// An emulator reuses its message ids after a restart, so they count only as a position.
		Position: in.GetMessageId(), Time: in.GetPublishTime().AsTime(),
		Headers: func(yield func(name, value string) bool) {
			// Names that differ only in case must have the same winner in every delivery.
			for _, name := range slices.Sorted(maps.Keys(in.GetAttributes())) {
				if !yield(name, in.Attributes[name]) {
					return
				}
			}
		},
	})
	m.FormerID = outbox.ID{} // no older release has read Pub/Sub
	if m.Key == "" {         // another producer's messages must stay in order too
		m.Key = in.GetOrderingKey()
	}
	return m, err
}

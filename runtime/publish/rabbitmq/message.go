package outboxrabbitmq

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// binding follows Knative's draft for RabbitMQ. The official AMQP binding is for AMQP 1.0.
var binding = cloudevents.Binding{Prefix: "ce-", ContentType: "content-type"}

// maxName is the length limit of AMQP's short strings: names and properties.
const maxName = 255

// isReserved reports whether RabbitMQ interprets or sets a header.
func isReserved(name string) bool {
	switch name {
	case "CC", "BCC", "x-death", "x-delivery-count", "x-acquired-count":
		return true
	}
	return strings.HasPrefix(name, "x-first-death-") || strings.HasPrefix(name, "x-last-death-")
}

// outgoing is an encoded message. It shares no memory with the event, because a blocked write can
// outlast Publish.
type outgoing struct {
	amqp.Publishing
	exchange, routingKey string
}

func encode(m *outbox.Message) (*outgoing, error) {
	routingKey := cmp.Or(m.Wire.Type, m.Type)
	o := &outgoing{
		exchange: m.Topic, routingKey: routingKey,
		DeliveryMode: amqp.Persistent, MessageId: cloudevents.MessageID(m), Timestamp: m.CreatedAt,
		Headers: make(amqp.Table, len(m.Headers)+8),
	}
	if len(o.MessageId) > maxName {
		o.MessageId = fmt.Sprintf("%x", sha256.Sum256([]byte(o.MessageId)))
	}
	body, err := binding.EncodeMessage(m, func(name, value string) {
		if name == binding.ContentType {
			o.ContentType = value
		} else {
			o.Headers[name] = value
		}
	})
	if err != nil {
		return nil, err
	}
	o.Body = bytes.Clone(body)
	return o, o.validate()
}

// validate refuses messages that would close the channel or the connection.
func (o *outgoing) validate() error {
	for name := range o.Headers {
		if isReserved(name) || len(name) > maxName {
			return fmt.Errorf("the header name %.40q is reserved by RabbitMQ or has over %d "+
				"bytes; choose another", name, maxName)
		}
	}
	if o.exchange == "" || max(len(o.exchange), len(o.routingKey), len(o.ContentType)) > maxName {
		return fmt.Errorf("the topic is empty, or the topic, type or content type has over %d "+
			"bytes", maxName)
	}
	return nil
}

// decode also reads other producers' messages. A queue has no positions, so a message without any
// id gets a random one: an id derived from its content would drop distinct, equal messages.
func decode(d *amqp.Delivery) (*outbox.Message, error) {
	r := cloudevents.Record{
		Topic: topicOf(d), Headers: headers(d), Body: d.Body, MessageID: d.MessageId,
	}
	if r.MessageID == "" {
		r.Position = rand.Text()
	}
	m, err := binding.DecodeRecord(r)
	m.FormerID = outbox.ID{} // no release derived other ids on this broker
	if r.MessageID == "" {
		// A CloudEvents id, even one found later in the body, is better than a random one.
		external.Set(m.Attributes, external.BrokerID, external.NoID)
	}
	external.Set(m.Attributes, external.Broker+"routing_key", d.RoutingKey)
	external.Set(m.Attributes, external.Broker+"type", d.Type)
	if d.Exchange == "" {
		external.Set(m.Attributes, external.TopicIs, external.Queue)
	}
	return m, err
}

// topicOf returns the exchange, or the queue's name for a message sent directly to the queue.
func topicOf(d *amqp.Delivery) string {
	if d.Exchange == "" {
		return d.RoutingKey
	}
	return d.Exchange
}

// headers yields the content type and the headers that have a text form, in a stable order.
func headers(d *amqp.Delivery) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
			var text string
			switch v := d.Headers[name].(type) {
			case string:
				text = v
			case []byte:
				text = string(v)
			case bool, int8, uint8, int16, uint16, int32, uint32, int64:
				text = fmt.Sprint(v)
			default:
				continue
			}
			if !isReserved(name) && !yield(name, text) {
				return
			}
		}
		if d.ContentType != "" {
			yield(binding.ContentType, d.ContentType)
		}
	}
}

package outboxrabbitmq

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

func TestRoutingKeyAndTypePropertyArePlaces(t *testing.T) {
	r := incoming.New(nil, []inbox.Format{{
		Event: "order.submitted@1", Topic: "Acme:Orders", WireType: "Submitted", External: true,
		Type: []string{"broker.type"}, Key: []string{"broker.routing_key"},
	}}, nil)
	// Without a message id, a redelivery is recognised by its CloudEvents id.
	d := &amqp.Delivery{
		Exchange: "Acme:Orders", RoutingKey: "eu.7", Type: "Submitted", Body: []byte("{}"),
		Headers: amqp.Table{"ce-id": "1"},
	}
	m, err := r.Identify(decode(d))
	again, _ := r.Identify(decode(d))
	if err != nil || m.Type != "order.submitted" || m.Key != "eu.7" || again.ID != m.ID {
		t.Errorf("got %v with the key %q, then %v: %v", m, m.Key, again, err)
	}
}

func TestStructuredEventWithoutPropertiesKeepsItsIDWhenRedelivered(t *testing.T) {
	r := incoming.New(nil, []inbox.Format{{
		Event: "order.submitted@1", Topic: "orders", WireType: "Submitted", External: true,
		Type: []string{"attribute.type"},
	}}, nil)
	const body = `{"specversion":"1.0","id":"1","source":"s","type":"Submitted","data":{}}`
	d := &amqp.Delivery{Exchange: "orders", Body: []byte(body)}
	m, err := r.Identify(decode(d))
	again, _ := r.Identify(decode(d))
	if err != nil || m.Type != "order.submitted" || again.ID != m.ID {
		t.Errorf("got %v, then %v: %v", m, again, err)
	}
}

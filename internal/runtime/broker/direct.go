package broker

// Brokerless is a transport that delivers events straight to the consumers.
type Brokerless interface{ isBrokerless() }

// Direct implements Brokerless. Transports embed it under an unexported alias.
type Direct struct{}

func (Direct) isBrokerless() {}

// Receiving is a Brokerless transport whose consumers receive requests, rather than being called by
// the relay in their process.
type Receiving interface{ isReceiving() }

// Receiver implements Receiving and Brokerless. Transports embed it under an unexported alias.
type Receiver struct{}

func (Receiver) isBrokerless() {}
func (Receiver) isReceiving()  {}

// Routing is a transport that passes each topic to another.
type Routing interface{ TransportOf(topic string) any }

// DeliveryOf reports whether a consumer of the topics has a Brokerless transport, and whether that
// is a Receiving one. It looks through routers, which give each consumer one transport.
func DeliveryOf(transport any, topics []string) (isDirect, receives bool) {
	if r, ok := transport.(Routing); ok && len(topics) > 0 {
		return DeliveryOf(r.TransportOf(topics[0]), topics)
	}
	_, isDirect = transport.(Brokerless)
	_, receives = transport.(Receiving)
	return isDirect, receives
}

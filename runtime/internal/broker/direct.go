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
type Receiver struct{ Direct }

func (Receiver) isReceiving() {}

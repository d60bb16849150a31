package broker

// Brokerless is a transport that delivers events straight to the consumers.
type Brokerless interface{ isBrokerless() }

// Direct implements Brokerless. Transports embed it under an unexported alias.
type Direct struct{}

func (Direct) isBrokerless() {}

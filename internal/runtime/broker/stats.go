package broker

// Stats counts deliveries by outcome. Each delivery is counted once, except that Duplicates is a
// subset of Acknowledged, and Stored includes failures. Each retry of a stored message counts as a
// delivery. Messages released at shutdown are not counted.
type Stats struct {
	// Acknowledged counts deliveries that were handled, or are duplicates.
	Acknowledged int64
	// Duplicates counts acknowledged deliveries whose event had already been handled.
	Duplicates int64
	// Ignored counts deliveries that were acknowledged because the consumer does not handle their
	// event in any version.
	Ignored int64
	// Parked counts deliveries that were acknowledged because the consumer gave up on them: they
	// are in the dead inbox.
	Parked int64
	// Blocked counts deliveries that the consumer gave up on, and that block their key
	// (inbox.PolicyHold and inbox.PolicyBlock).
	Blocked int64
	// Retried counts deliveries whose handler failed, or whose event was already being handled.
	Retried int64
	// UnknownVersion counts deliveries left for a release that knows their event and version.
	UnknownVersion int64
	// Malformed counts deliveries left with the broker because their attributes or payload cannot
	// be read.
	Malformed int64
	// Foreign counts deliveries of other systems' messages that were rejected rather than parked.
	Foreign int64
	// Stored counts deliveries that were acknowledged to wait in the database.
	Stored int64
}

package inbox

// Former names of the outcomes and claims.
const (
	// Deprecated: Use [OutcomeFailed].
	Failed = OutcomeFailed
	// Deprecated: Use [OutcomeApplied].
	Applied = OutcomeApplied
	// Deprecated: Use [OutcomeDuplicate].
	Repeated = OutcomeDuplicate
	// Deprecated: Use [OutcomeIgnored].
	Ignored = OutcomeIgnored
	// Deprecated: Use [ClaimFresh].
	Fresh = ClaimFresh
	// Deprecated: Use [ClaimDuplicate].
	Duplicate = ClaimDuplicate
	// Deprecated: Use [ClaimInFlight].
	InFlight = ClaimInFlight
)

package metrics

// The metrics of idempotent endpoints.
var (
	Requests = &Metric{"outboxgen_requests_total", Counter, []string{"endpoint", "outcome"},
		"Requests by outcome: created, replayed, payload_conflict, in_flight, rejected or failed."}
	RequestTime = &Metric{"outboxgen_request_seconds", Histogram, []string{"endpoint", "outcome"},
		"How long a request took, including any wait for a duplicate or a job."}
)

package metrics

// The metrics of reconcile.Monitor.
var (
	MissingEvents = &Metric{"outboxgen_missing_events", Gauge, []string{"type"},
		"Business rows without their event, at the last successful reconciliation."}
	ReconcileErrors = &Metric{"outboxgen_reconcile_errors_total", Counter, []string{"type"},
		"Reconciliations that failed."}
)

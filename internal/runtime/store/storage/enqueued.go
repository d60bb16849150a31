package storage

// ListEnqueuedParams are the parameters of a generated store's ListEnqueued, which the functions of
// package outboxtest call.
type ListEnqueuedParams struct {
	Newest int // the number of newest events to examine
}

// ListEnqueuedResult lists events in enqueue order, followed by delayed events.
type ListEnqueuedResult struct{ Messages []Message }

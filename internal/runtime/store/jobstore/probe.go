package jobstore

import "time"

// Probe selects the jobs of one queue, state and priority whose AvailableAt is between From and To,
// counted from now. A priority above 4 selects that priority and all higher ones, at any time.
type Probe struct {
	Queue    string
	State    State
	Priority int
	From, To time.Duration
}

// Hit is the first job that a probe found.
type Hit struct {
	Probe int // its index
	Position
}

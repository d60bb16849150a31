package eventstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ProcessStore holds the reports of a service's processes. Generated stores implement it. Writers
// renew their reports, because a database crash or an older relay may delete them.
type ProcessStore interface {
	// SaveProcess replaces a process's report, or deletes it if Report is empty.
	SaveProcess(context.Context, Process) error
	ListProcesses(context.Context) ([]Process, error)
}

// Process is the latest report of a process.
type Process struct {
	ID     storage.ID
	Report string        // a JSON object
	Age    time.Duration // by the database's clock; SaveProcess ignores it
}

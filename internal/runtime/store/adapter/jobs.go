package adapter

import (
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// CheckJobTables returns an error that wraps storage.ErrUnusable unless usable is true.
func CheckJobTables(usable bool) error {
	if usable {
		return nil
	}
	return fmt.Errorf("%w: the role needs SELECT, INSERT, UPDATE and DELETE on the tables job and "+
		"job_control, and a policy if they have row-level security", storage.ErrUnusable)
}

// LimitIdle appends a statement that makes PostgreSQL end the transaction if it is idle for d.
func LimitIdle(statements string, d time.Duration) string {
	return statements + "; " + handlertx.LimitIdle(max(d, time.Second))
}

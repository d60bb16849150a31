package operate

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// runDeadChange replays or discards the dead letters that the flags select.
func runDeadChange(ctx context.Context, c *call) error {
	f, err := c.selectedToChange(ctx)
	if err != nil {
		return err
	}
	return c.changeSelected(ctx, operation.Selection{Filter: f}, c.counter(storage.StateDead, f))
}

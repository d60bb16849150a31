package operate

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func runRelay(ctx context.Context, c *call) error {
	if err := c.parseAlone(); err != nil {
		return err
	}
	if c.Publisher == nil {
		return errors.New("relay: this program has no publisher; set operate.Config.Publisher")
	}
	if ready, err := c.setUp(ctx); !ready {
		return err
	}
	publisher, err := c.Publisher(ctx)
	if err != nil {
		return err
	}
	if c.Relay.Types == nil {
		c.Relay.Types = c.Types
	}
	relay, err := outbox.NewRelay(c.Store, publisher, c.Relay)
	if err != nil {
		return err
	}
	defer c.monitorRows(ctx)()
	return relay.Run(ctx)
}

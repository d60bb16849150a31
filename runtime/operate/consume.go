package operate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Subscriber delivers messages to a consumer. If it also has the method
// CheckOrder(context.Context) error, verify --consumers reports its error as a warning.
type Subscriber interface {
	// Run blocks until it fails, or until ctx is done and the running handlers have returned.
	Run(ctx context.Context) error
}

// runConsume runs consumers. If one of them ends, so do the others: a process that lacks one would
// look as if all were well.
func runConsume(ctx context.Context, c *call) error {
	names, err := c.consumers()
	if err != nil {
		return err
	}
	if ready, err := c.setUp(ctx); !ready {
		return err
	}
	subscribers := make([]Subscriber, len(names))
	for i, name := range names {
		if subscribers[i], err = c.Consumers[name](ctx); err != nil {
			return fmt.Errorf("consumer %s: %w", name, err)
		}
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	go outbox.ForwardWakeups(ctx, c.Store) // for the events that handlers enqueue
	ended := make(chan error)
	for i, s := range subscribers {
		go func() {
			err := s.Run(ctx)
			if err != nil {
				err = fmt.Errorf("consumer %s: %w", names[i], err)
			}
			ended <- err
		}()
	}
	var errs []error
	for range subscribers {
		errs = append(errs, <-ended)
		end()
	}
	return errors.Join(errs...)
}

// consumers returns the names that the arguments give, or else those of all consumers.
func (c *call) consumers() ([]string, error) {
	names, err := c.parse()
	if err != nil {
		return nil, err
	}
	all := slices.Sorted(maps.Keys(c.Consumers))
	if len(all) == 0 {
		return nil, errors.New("consume: this program runs no consumers; " +
			"set operate.Config.Consumers")
	}
	if len(names) == 0 {
		return all, nil
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("consume: unknown consumer %q; choose from %s", name,
				strings.Join(all, ", "))
		}
	}
	return names, nil
}

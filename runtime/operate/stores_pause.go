package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// pauses reads the pauses of all stores, including those that the command does not cover.
func (t *multiStoreCommand) pauses(ctx context.Context) survey.Pauses {
	if len(t.Service.Handlers.Consumers) == 0 {
		return survey.Pauses{}
	}
	found := t.stores.Pauses(ctx, t.listed)
	// In a report on all stores, each shows its own pauses.
	if found.Unread > 0 && (len(t.chosen) < len(t.listed) || t.isMigrating) {
		t.warning = fmt.Sprintf("The pauses of %d of %d stores could not be read; see "+
			"--store-timeout, or run status on all stores.\n", found.Unread, len(t.listed))
	}
	return found
}

// resumeInStores resumes consumers in every store, and warns if one may still pause them.
func resumeInStores(ctx context.Context, t *multiStoreCommand) error {
	errs := t.each(ctx, t.command.run)
	var missed []string
	for i, err := range errs {
		if err != nil && !errors.Is(err, outbox.ErrMigrationMissing) {
			missed = append(missed, t.chosen[i].Name)
		}
	}
	result := t.conclude(errs)
	if len(missed) > 0 && slices.Contains(errs, nil) && t.args.write {
		fmt.Fprintf(t.Stderr, "A pause that remains in %s can keep the consumers paused, or "+
			"pause them again later. Repeat this command until it succeeds.\n", nameStores(missed))
	}
	return result
}

// inheritPauses records the service's pauses in a new store, so that they outlast the old stores.
func (c *call) inheritPauses(ctx context.Context) error {
	reader, pauses := c.reader(), c.allStores.Pauses()
	for _, name := range reader.ConsumerNames() {
		if pauser := reader.Pauser(name); pauser != nil && pauses.Consumers[name] {
			if err := pauser.SetPaused(ctx, true); err != nil {
				return err
			}
			fmt.Fprintf(c.Stderr, "Consumer %s is paused; this store now records that too.\n", name)
		}
	}
	return nil
}

package inbox

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

// SetPaused implements [Inbox.SetPaused].
func (i *engine) SetPaused(ctx context.Context, paused bool) error {
	if err := i.notices.SetPaused(ctx, paused); err != nil {
		return fmt.Errorf("inbox: pause or resume consumer %s: %w", i.consumer, err)
	}
	return nil
}

// Paused implements [Inbox.Paused].
func (i *engine) Paused(ctx context.Context) (bool, error) {
	paused, _, err := i.notices.Paused(ctx)
	return paused, err
}

// KeepPause implements [Inbox.KeepPause].
func (i *engine) KeepPause(ctx context.Context) (bool, error) {
	paused, age, err := i.notices.Paused(ctx)
	if !paused {
		return false, err
	}
	// The next call repeats a failed write.
	_ = i.reannounce(ctx)
	_ = i.notices.RenewPause(ctx, age)
	return true, nil
}

// checkPause is Paused with a time limit, for Upkeep to call before it runs a handler.
func (i *engine) checkPause(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	return i.Paused(ctx)
}

package inbox

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

// SetPaused pauses or resumes the consumer in every process that runs it with package service.
// The inbox itself still handles the messages that it is given, but Upkeep runs no handlers.
func (i *Inbox[Tx]) SetPaused(ctx context.Context, paused bool) error {
	if err := i.notices.SetPaused(ctx, paused); err != nil {
		return fmt.Errorf("inbox: pause or resume consumer %s: %w", i.consumer, err)
	}
	return nil
}

// Paused reports whether the consumer is paused. It returns false if the database role may not
// read the table inbox_attempt.
func (i *Inbox[Tx]) Paused(ctx context.Context) (bool, error) {
	paused, _, err := i.notices.Paused(ctx)
	return paused, err
}

// KeepPause is Paused for a process that stops its subscriber during a pause. It then stands in for
// Upkeep: it renews the pause, and tells other releases which events this one handles.
func (i *Inbox[Tx]) KeepPause(ctx context.Context) (bool, error) {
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
func (i *Inbox[Tx]) checkPause(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	return i.Paused(ctx)
}

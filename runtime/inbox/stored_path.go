package inbox

import (
	"context"
	"errors"
	"iter"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// storedPath implements waiting.Inbox, without adding to the exported methods of Inbox.
type storedPath[Tx any] struct{ *Inbox[Tx] }

func (p storedPath[Tx]) Handler() Handler        { return p.Inbox }
func (p storedPath[Tx]) IsOlder() bool           { return p.isOlder }
func (storedPath[Tx]) LackedRoom(err error) bool { return lackedRoom(err) }

func (storedPath[Tx]) HandleRun(
	ctx context.Context, attempts iter.Seq[waiting.Attempt],
) (results []waiting.Result) {
	for _, r := range HandleRun(ctx, attempts) {
		results = append(results, waiting.Result(r))
	}
	return results
}

func (p storedPath[Tx]) HandlesVersion(m *outbox.Message) bool {
	return p.routes[m.TypeName()] != nil
}

func (p storedPath[Tx]) CheckSource(m *outbox.Message) error {
	if !p.acceptsSource(m) {
		return ErrUnexpectedSource
	}
	return nil
}

func (p storedPath[Tx]) CheckPause(ctx context.Context) (bool, error) { return p.checkPause(ctx) }

func (p storedPath[Tx]) HoldsIgnored(ctx context.Context) (bool, error) {
	if !p.usesNotices() {
		return false, nil
	}
	return p.notices.HoldsIgnored(ctx)
}

func (p storedPath[Tx]) IsInFlight(ctx context.Context, m *outbox.Message) (bool, error) {
	return p.isInFlight(ctx, m)
}

func (p storedPath[Tx]) HandlerFailed(m *outbox.Message, cause error) error {
	return p.failure(m, true, cause)
}

func (storedPath[Tx]) Blame(ctx context.Context, err error) (costsAttempt bool, cause error) {
	var failed *HandlerError
	if errors.As(err, &failed) {
		return failed.costsAttempt(ctx), failed.Err
	}
	return false, err
}

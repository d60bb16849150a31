package inbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/schedule"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const maxRestricted = 10_000

// restrictions lists the events that must not join just any batch or set, because they have delayed
// others or have been delayed by them.
type restrictions struct {
	mu     sync.Mutex
	scopes map[schedule.AttemptKey]batchScope
}

// batchScope says with which others an event may share a transaction.
type batchScope int

const (
	batchAnyKey batchScope = iota
	batchOwnKey            // it was in a set of several keys that was too slow
	batchNever             // it or its set timed out, or a set handler failed on it alone
)

// restrict keeps an event away from others, which it would probably delay again.
func (r *restrictions) restrict(event schedule.AttemptKey, to batchScope) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.scopes == nil || len(r.scopes) >= maxRestricted {
		r.scopes = map[schedule.AttemptKey]batchScope{}
	}
	r.scopes[event] = to
}

func (r *restrictions) restrictAll(members []*member, to batchScope) {
	for _, d := range members {
		r.restrict(d.pass.Key(d.message), to)
	}
}

func (r *restrictions) scopeOf(event schedule.AttemptKey) batchScope {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.scopes[event]
}

// mayJoin reports whether this attempt at m may join a batch or set.
func (i *Inbox[Tx]) mayJoin(ctx context.Context, m *outbox.Message) bool {
	p := i.stored.PassOf(ctx, m)
	return i.canShare(m) && !p.IsAlone && i.restricted.scopeOf(p.Key(m)) != batchNever
}

// canShare reports whether m may share a transaction. An event that needs two claims may not.
func (i *Inbox[Tx]) canShare(m *outbox.Message) bool {
	return i.routes[m.TypeName()] != nil && m.RecordID() == m.ID && !waiting.HasFormerID(m)
}

// failShared is fail for a message that was offered to a batch or set. A timeout can end before a
// slow batch or set gives up, so a message that ran out of time is handled singly from now on.
// Otherwise the retries of healthy and hanging messages could keep timing out together.
func (i *Inbox[Tx]) failShared(
	ctx context.Context, m *outbox.Message, failed *HandlerError,
) (Outcome, error) {
	timedOut := ctx.Err() == context.DeadlineExceeded || errors.Is(failed, context.DeadlineExceeded)
	if timedOut || delivery.GaveWay(failed) {
		i.restricted.restrict(i.stored.PassOf(ctx, m).Key(m), batchNever)
	}
	return i.fail(ctx, m, failed)
}

// markDelayed marks the error of a delivery that timed out because it waited for other handlers.
func (i *Inbox[Tx]) markDelayed(ctx context.Context, err error) {
	failed, ok := err.(*HandlerError)
	timedOut := ok && !failed.Called && errors.Is(err, context.DeadlineExceeded)
	if timedOut && i.waitedForHandlers(ctx) {
		failed.Err = fmt.Errorf("%w: %w", delivery.ErrDelayed, failed.Err)
	}
}

// waitedForHandlers reports whether a delivery has used up its time while other handlers may have
// been running. If none has been called for two timeouts, the database is the more probable cause.
func (i *Inbox[Tx]) waitedForHandlers(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	timeout := deadline.Sub(delivery.From(ctx).Arrived)
	return limited && !time.Now().Before(deadline) &&
		deadline.Sub(time.Unix(0, i.calledAt.Load())) <= 2*timeout
}

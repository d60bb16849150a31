package inbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// HandleUnreadable implements [Inbox.HandleUnreadable].
func (i *engine) HandleUnreadable(
	ctx context.Context, m *outbox.Message, reason error,
) (Outcome, error) {
	if i.excludes(m) {
		return i.Handle(ctx, m) // which ignores it
	}
	began := time.Now()
	if err := i.checkOtherFormats(ctx, m); err != nil {
		return OutcomeFailed, err
	}
	if m.Type == external.Untyped {
		outcome, err := i.recordFailure(ctx, m, i.failure(m, false, reason))
		i.measure(ctx, m, began, outcome, err)
		return outcome, err
	}
	if i.routes[m.TypeName()] == nil || !i.acceptsSource(m) {
		return i.Handle(ctx, m) // which calls no handler in these cases
	}
	// A message that is never retried need not wait for its key. One that holds the key takes its
	// place behind the stored messages.
	if i.failurePolicy(m) != PolicyBlock {
		ctx = i.stored.PassingHold(ctx, m)
	}
	outcome, err := i.applyOrRecordFailure(ctx, m,
		func(context.Context, joinableTx, *outbox.Message) error {
			return fmt.Errorf("%w: %w", ErrUndecodable, reason)
		})
	i.measure(ctx, m, began, outcome, err)
	return outcome, err
}

// claimWithFormerID claims both ids of m, so that subscribers of either release see the other's
// work. A former id can be a position, which another message reuses if the topic is created again.
// A third record therefore marks the former id as migrated, after which only ID decides.
func (i *engine) claimWithFormerID(
	ctx context.Context, tx any, m *outbox.Message,
) (consumerstore.Claim, error) {
	var seen [3]bool
	p, unseen := i.stored.ClaimOf(ctx, m), consumerstore.ClaimFresh
	for n, id := range []outbox.ID{m.ID, m.FormerID, uuid.NewSHA1(m.FormerID, []byte("migrated"))} {
		p.Event = id
		c, err := i.store.Claim(ctx, tx, p)
		if err != nil || c.Claim == consumerstore.ClaimInFlight {
			return consumerstore.ClaimInFlight, err
		}
		seen[n] = c.Claim == consumerstore.ClaimDuplicate
		if c.Claim == consumerstore.ClaimHeld {
			unseen = consumerstore.ClaimHeld
		}
	}
	switch current, former, migrated := seen[0], seen[1], seen[2]; {
	case former && !migrated && sharesFormerID(m):
		return consumerstore.ClaimDuplicate, errFormerDuplicate
	case current || former && !migrated:
		return consumerstore.ClaimDuplicate, nil
	}
	return unseen, nil
}

// errFormerDuplicate rolls back the claims of a duplicate whose former id several events may share.
// The older release may have applied any of them, so that id must not count as migrated.
var errFormerDuplicate = errors.New("inbox: an older release has handled the event")

// sharesFormerID reports whether other events may have the same former id as m.
func sharesFormerID(m *outbox.Message) bool {
	o := incoming.OriginalOf(m)
	return o != nil && o.SharedID
}

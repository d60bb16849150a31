package inbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// HandleUnreadable is Handle for a message with an invalid attribute, which reason describes. The
// handler is not called. As with an undecodable payload, the message goes to the dead inbox, where
// an operator can discard it or replay it without that attribute. A Handler that wraps an Inbox
// should forward this method; otherwise subscribers leave such messages with the broker.
func (i *Inbox[Tx]) HandleUnreadable(
	ctx context.Context, m *outbox.Message, reason error,
) (Outcome, error) {
	if i.excludes(m) {
		return i.Handle(ctx, m) // which ignores it
	}
	began := time.Now()
	if err := i.checkOtherFormats(ctx, m); err != nil {
		return OutcomeFailed, err
	}
	if m.Type == external.Foreign {
		return OutcomeIgnored, nil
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
		func(context.Context, joinableTx[Tx], *outbox.Message) error {
			return fmt.Errorf("%w: %w", ErrUndecodable, reason)
		})
	i.measure(ctx, m, began, outcome, err)
	return outcome, err
}

// claimWithFormerID claims both ids of m, so that subscribers of either release see the other's
// work. A former id can be a position, which another message reuses if the topic is created again.
// A third record therefore marks the former id as migrated, after which only ID decides.
func (i *Inbox[Tx]) claimWithFormerID(
	ctx context.Context, tx Tx, m *outbox.Message,
) (inboxstore.Claim, error) {
	var seen [3]bool
	p, unseen := i.stored.ClaimOf(ctx, m), inboxstore.ClaimFresh
	for n, id := range []outbox.ID{m.ID, m.FormerID, uuid.NewSHA1(m.FormerID, []byte("migrated"))} {
		p.Event = id
		c, err := i.store.Claim(ctx, tx, p)
		if err != nil || c.Claim == inboxstore.ClaimInFlight {
			return inboxstore.ClaimInFlight, err
		}
		seen[n] = c.Claim == inboxstore.ClaimDuplicate
		if c.Claim == inboxstore.ClaimHeld {
			unseen = inboxstore.ClaimHeld
		}
	}
	switch current, former, migrated := seen[0], seen[1], seen[2]; {
	case former && !migrated && sharesFormerID(m):
		return inboxstore.ClaimDuplicate, errFormerDuplicate
	case current || former && !migrated:
		return inboxstore.ClaimDuplicate, nil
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

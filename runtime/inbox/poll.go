package inbox

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/shared"
)

// polls is a notice that has all processes visit an idle store's inboxes, and so renew their own
// notices. The query Peek counts it.
const polls = "polls:"

// isRunning reports whether a running release renews a notice, and returns the notice's age.
//
// An idle store among several gets its notices only every few minutes. A notice of that age counts
// until the running releases have been polled, and none has renewed it.
func (i *Inbox[Tx]) isRunning(
	ctx context.Context, notice ReadAttemptsParams,
) (_ bool, age time.Duration, err error) {
	age, err = i.age(ctx, notice)
	if err != nil || age < announceLease || age >= shared.Patience {
		return age < announceLease, age, err
	}
	pending, err := i.poll(ctx, uuid.NewSHA1(notice.Event, []byte(notice.Consumer)), age)
	return pending, age, err
}

// poll asks for the renewal of a notice or announcement of the given age, unless an earlier poll
// is unanswered. It reports whether an answer may still come.
func (i *Inbox[Tx]) poll(ctx context.Context, id uuid.UUID, age time.Duration) (bool, error) {
	common, poll := env.From(ctx).Shared, ReadAttemptsParams{Consumer: polls, Event: id}
	if common == nil {
		return false, nil
	}
	polled, err := i.age(ctx, poll)
	if err != nil || polled < age-announceLease/2 { // a renewal just before it is an answer too
		if at := common.Recovered.Load(); at != nil { // nobody could answer before that
			polled = min(polled, time.Since(*at))
		}
		return polled < announceLease+2*common.PollInterval(), err
	}
	_, err = i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
		_, err := i.store.CountFailure(ctx, tx, CountFailureParams(poll))
		return err
	}})
	if err != nil {
		return false, fmt.Errorf("inbox: poll other releases: %w", err)
	}
	return true, nil
}

package outbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// unreachable tells operators which topics the relay cannot reach, through the database.
type unreachable struct {
	*sessionState
	reported []string // the topics that the database has
}

// report stores the unreachable topics, for the status command, if they have changed.
func (u *unreachable) report(ctx context.Context) {
	p := eventstore.ReportUnreachableParams{Relay: u.id}
	var names []string
	var errs []error
	for _, t := range u.ledger.OpenTopics() {
		errs = append(errs, t.Err)
		names = append(names, t.Name)
		p.Topics = append(p.Topics, eventstore.UnreachableTopic{
			Topic: t.Name, For: time.Since(t.Since), Error: eventstore.ErrorText(t.Err),
		})
	}
	if report := env.From(ctx).OnUnreachable; report != nil {
		report(u.identity.Name, errors.Join(errs...))
	}
	if slices.Equal(names, u.reported) {
		return
	}
	err := bounded(ctx, u.store, u.config.Lease/3, func(ctx context.Context) error {
		_, err := u.store.ReportUnreachable(ctx, p)
		return err
	})
	if err == nil {
		u.reported = names
	}
	u.health.report(ctx, reporting, err)
}

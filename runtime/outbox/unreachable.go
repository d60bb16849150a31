package outbox

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// unreachable tells operators which topics the relay cannot reach, through the database.
type unreachable struct {
	*sessionState
	reported map[string]eventstore.ErrorClass // by topic, as the database has them
}

// report stores the unreachable topics, for the status command, if they or the classes of
// their errors have changed.
func (u *unreachable) report(ctx context.Context) {
	p := eventstore.ReportUnreachableParams{Relay: u.id}
	classes := map[string]eventstore.ErrorClass{}
	var errs []error
	for _, t := range u.ledger.OpenTopics() {
		errs = append(errs, t.Err)
		classes[t.Name] = topicErrorClass(t.Err)
		p.Topics = append(p.Topics, eventstore.UnreachableTopic{
			Topic: t.Name, For: time.Since(t.Since), Error: eventstore.ErrorText(t.Err),
			ErrorClass: classes[t.Name],
		})
	}
	if report := env.From(ctx).OnUnreachable; report != nil {
		report(u.identity.Name, errors.Join(errs...))
	}
	if maps.Equal(classes, u.reported) {
		return
	}
	err := bounded(ctx, u.store, u.config.Lease/3, func(ctx context.Context) error {
		_, err := u.store.ReportUnreachable(ctx, p)
		return err
	})
	if err == nil {
		u.reported = classes
	}
	u.health.report(ctx, reporting, err)
}

package console

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/history"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// trail is the record of the attempts at an event or job, which can outlast its row.
type trail struct {
	HandledBy []history.Delivery
	Attempts  []attempt // newest first
}

type attempt struct {
	env.Failure
	Process string
}

func trailOf(ctx context.Context, r history.Reader, id outbox.ID) (t trail, err error) {
	t.HandledBy, err = r.HandledBy(ctx, id)
	if err != nil {
		return t, err
	}
	processes, err := r.Survey.Processes(ctx)
	if handlertx.IsReadOnly(err) { // a standby has no reports
		return t, nil
	}
	for _, p := range processes {
		for _, f := range p.Failures {
			if f.ID == id {
				t.Attempts = append(t.Attempts, attempt{f, p.Name})
			}
		}
	}
	slices.SortFunc(t.Attempts, func(a, b attempt) int { return b.At.Compare(a.At) })
	return t, err
}

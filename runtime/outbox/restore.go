package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/tail"
)

// restoration deals with a topic that a check has found lost or replaced.
type restoration struct {
	*tails
	topic     *tail.Topic
	isPatient bool // it waits for outages to end
}

// errLostAgain ends a resend, which then begins again.
var errLostAgain = errors.New("the broker has lost further events")

// restore resends a topic's lost events, and reports what it cannot restore. If it does not finish,
// the topic stays held, and the next owner of the shards finds the loss again.
func (t *tails) restore(ctx context.Context, topic *tail.Topic, isPatient bool) {
	r := restoration{t, topic, isPatient}
	for topic.IsLost() {
		if err := r.restoreLoss(ctx); err != nil && !errors.Is(err, errLostAgain) {
			return
		}
	}

	rows, isReplaced := topic.TakeDropped()
	if isReplaced {
		r.alert(ctx, env.RelayLoss{Cause: "the broker's stream or topic was created again"})
	}
	if len(rows) > 0 {
		_ = r.save(ctx, rows...) // after a failure, the next owner repeats the alert
	}
}

// restoreLoss finds where a loss began, and resends the events from there.
func (r restoration) restoreLoss(ctx context.Context) error {
	// The acknowledged events reach the retained ones, and their positions the table.
	for r.ledger.IsPublishing(r.topic.Name) {
		if !waits.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}

	var loss *tail.Loss
	var stored eventstore.ListCheckpointsResult
	err := r.persist(ctx, func() (err error) {
		owned := r.tracker.Owned()
		if stored, err = r.list(ctx); err == nil {
			loss, err = r.topic.FindLoss(ctx, owned, stored.Checkpoints)
		}
		return err
	})
	if err != nil {
		return err
	}

	if !loss.IsEmpty() {
		err = r.resendLoss(ctx, loss, stored.Retention)
	}
	if err == nil {
		loss.End()
	}
	return err
}

func (r restoration) resendLoss(
	ctx context.Context, loss *tail.Loss, retention time.Duration,
) error {
	log := r.config.Logger.With("topic", r.topic.Name, "since", loss.Since.UTC())
	resend := resend{restoration: r, loss: loss}
	if retention > 0 {
		log.WarnContext(ctx, "outbox: the broker has lost events that it had acknowledged; "+
			"publishing them again")
		if err := r.save(ctx, loss.Checkpoint(checkpoint.Lost)); err != nil {
			return err
		}
		if err := resend.run(ctx); err != nil {
			return err
		}
		log.InfoContext(ctx, "outbox: the lost events were published again", "events", resend.sent)
	}

	alert := env.RelayLoss{Since: loss.Since, Until: loss.Until.Add(time.Second)}
	switch {
	case retention == 0, time.Since(loss.Since) > retention:
		alert.Cause = "the broker has lost events that are not retained"
	case loss.Flags&checkpoint.Unretained != 0:
		alert.Cause = "the broker has lost messages that were not retained, such as a replay's"
	case resend.skipped > 0:
		alert.Cause = "the broker has lost events, of which some could not be published again"
	case loss.IsHopeless:
		alert.Cause = "the broker keeps losing the events that are published again"
	}
	if alert.Cause != "" {
		r.alert(ctx, alert)
	}
	return r.save(ctx, loss.Checkpoint(0))
}

// alert logs a loss that remains, and passes it to the service.
func (r restoration) alert(ctx context.Context, loss env.RelayLoss) {
	loss.Topic = r.topic.Name
	r.config.Logger.ErrorContext(ctx, "outbox: "+loss.String(), "topic", loss.Topic)
	if report := env.From(ctx).OnRelayLoss; report != nil {
		report(loss)
	}
}

func (r restoration) save(ctx context.Context, rows ...eventstore.Checkpoint) error {
	changes := eventstore.ReplaceCheckpointsParams{Save: rows}
	return r.persist(ctx, func() error { return r.replace(ctx, changes) })
}

// persist repeats a step until it succeeds, or until repeating it cannot help.
func (r restoration) persist(ctx context.Context, step func() error) error {
	for n := 1; ; n++ {
		err := step()
		if errors.Is(err, errLostAgain) {
			return err
		}
		r.health.report(ctx, "restoring the lost events of "+r.topic.Name, err)
		if err == nil || !r.isPatient ||
			!waits.Sleep(ctx, waits.Backoff(n, 100*time.Millisecond, 5*time.Second)) {
			return err
		}
	}
}

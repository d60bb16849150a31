package outbox

import (
	"context"
	"errors"
	"fmt"
	"math"

	liveness "github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// batchSize is how many messages a BatchPublisher is given at once, at most.
const batchSize = 256

// ledgerConfig returns what a session's ledger has to know.
func ledgerConfig(config Config, publisher Publisher) ledger.Config {
	c := ledger.Config{
		MaxEvents: config.MaxInFlight, MaxBytes: config.MaxInFlightBytes,
		MinRetryDelay: config.MinRetryDelay, MaxRetryDelay: config.MaxRetryDelay,
		Workers: min(config.Concurrency, config.MaxInFlight), BatchSize: 1,
		Report: func(c ledger.TopicChange) { logTopic(config.Logger, c) },
	}
	if config.MaxAttempts != Unlimited {
		c.MaxAttempts = int32(min(config.MaxAttempts, math.MaxInt32))
	}
	if _, ok := publisher.(BatchPublisher); ok {
		c.BatchSize = batchSize
	}
	return c
}

// worker publishes.
type worker struct{ *core }

// run makes one attempt after the other, until the ledger is drained.
func (w worker) run(ctx context.Context) {
	var outcomes []ledger.Outcome
	common := env.From(ctx).Shared
	for a := w.ledger.Next(nil, nil); a != nil; a = w.ledger.Next(a, outcomes) {
		if common == nil {
			outcomes = w.traced(ctx, a)
			continue
		}
		common.Publisher.Enter(w.config.Concurrency)
		outcomes = w.traced(ctx, a)
		common.Publisher.Leave()
	}
}

// attempt publishes events. One that may have ended a relay has its attempt charged before.
func (w worker) attempt(ctx context.Context, a *ledger.Attempt) []ledger.Outcome {
	for _, e := range a.Events {
		applyPolicy(e.Item)
	}
	if a.Charge && w.mayPublish(ctx) {
		e := a.Events[0]
		if err := w.charge(ctx, e.Item); err != nil {
			w.config.Logger.Warn("outbox: skipped an attempt that could not be recorded",
				"id", e.ID, "error", err)
			return a.NotTried()
		}
		a.Charged()
	}
	if !w.mayPublish(ctx) {
		return a.NotTried()
	}
	if len(a.Events) > 1 {
		if outcomes, ok := w.publishBatch(ctx, a); ok {
			return outcomes
		}
	}
	return w.publishSingly(ctx, a)
}

// applyPolicy sets the fields of a row's message that its policy stores.
func applyPolicy(i *storage.Item) {
	i.OnlyFor, i.ReplayID = i.Policy.OnlyFor, i.Policy.ReplayID
	i.Wire, i.Schema = i.Policy.Wire, i.Policy.Schema
}

// publishSingly publishes one event after the other. If one gets no answer, the rest is not tried:
// all of them would wait as long.
func (w worker) publishSingly(ctx context.Context, a *ledger.Attempt) []ledger.Outcome {
	outcomes := a.NotTried()
	for i, e := range a.Events {
		if !w.mayPublish(ctx) {
			break
		}
		outcomes[i] = w.publishInTurn(ctx, a, e)
		if r := outcomes[i].Result; r == ledger.Unreachable || r == ledger.Silent {
			break
		}
	}
	return outcomes
}

// mayPublish reports whether enough of the lease is left for a publish.
func (w worker) mayPublish(ctx context.Context) bool {
	return ctx.Err() == nil && w.lease.left() >= w.config.PublishTimeout
}

// publishOne ends before the lease does, since there was enough of it left. A publisher that panics
// has refused the event.
func (w worker) publishOne(
	ctx context.Context, e *ledger.Event, offers *relayed.Offers,
) (o ledger.Outcome) {
	row := publication{worker: w, session: ctx, item: e.Item, owned: e.Ownership(), offers: offers}
	defer liveness.Watch(ctx, "publisher", w.config.PublishTimeout).Done()
	ctx, cancel := context.WithTimeout(ctx, w.config.PublishTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err := fmt.Errorf("the publisher panicked: %T", p) // its value may be the payload
			w.config.Logger.Error("outbox: the publisher panicked",
				"id", e.ID, "type", e.TypeName(), "stack", scrub.Stack())
			o = ledger.Outcome{Result: ledger.Refused, Err: err}
		}
	}()
	err := row.publish(ctx)
	o = outcomeOf(ctx, err)
	if o.Err == nil {
		return o
	}
	row.retryWhenResolved(err)
	outcomes := []ledger.Outcome{o}
	cleanOutcomes([]*ledger.Event{e}, outcomes)
	return outcomes[0]
}

// publishBatch publishes several events at once. It returns false if nothing can be said of any of
// them: the publisher panicked, or did not return an outcome for each.
func (w worker) publishBatch(
	ctx context.Context, a *ledger.Attempt,
) (outcomes []ledger.Outcome, ok bool) {
	defer liveness.Watch(ctx, "publisher", w.config.PublishTimeout).Done()
	ctx, cancel := context.WithTimeout(ctx, w.config.PublishTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			w.config.Logger.Error("outbox: the publisher panicked; publishing the batch's events "+
				"one by one", "events", len(a.Events), "panic", fmt.Sprintf("%T", p),
				"stack", scrub.Stack())
			outcomes, ok = nil, false
		}
	}()
	batch := make([]*Message, len(a.Events))
	for i, e := range a.Events {
		batch[i] = w.outgoing(e.Item)
	}
	errs := w.publisher.(BatchPublisher).PublishBatch(ctx, batch)
	if len(errs) != len(batch) {
		w.config.Logger.Error("outbox: the publisher returned the wrong number of results; "+
			"publishing the batch's events one by one",
			"events", len(batch), "outcomes", len(errs))
		return nil, false
	}
	outcomes = make([]ledger.Outcome, len(errs))
	for i, err := range errs {
		outcomes[i] = outcomeOf(ctx, err)
	}
	cleanOutcomes(a.Events, outcomes)
	return outcomes, true
}

// outcomeOf says what an error of a publisher means. An error that comes once the time is up says
// that nobody answered, however the publisher puts it, unless it is the result of a consumer.
func outcomeOf(ctx context.Context, err error) ledger.Outcome {
	if err == nil {
		return ledger.Outcome{Result: ledger.Acknowledged}
	}
	o := ledger.Outcome{Err: err, GaveUp: errors.Is(err, ErrPublisherClosed)}
	isAnswer := errors.Is(err, ErrHeld) || errors.Is(err, relayed.ErrConsumerFailed)
	switch {
	case errors.Is(err, ErrUnreachable):
		o.Result = ledger.Unreachable
	case errors.Is(err, ErrPermanent):
		o.Result = ledger.Impossible
	case !isAnswer && (timedOut(err) || ctx.Err() == context.DeadlineExceeded):
		o.Result = ledger.Silent
	default:
		o.Result, o.Held = ledger.Refused, errors.Is(err, ErrHeld)
		var later *retryAfter
		if errors.As(err, &later) {
			o.RetryAfter = max(0, later.delay)
		}
	}
	o.Doubtful = errors.Is(err, errDoubtful) && !o.Held && o.Result != ledger.Silent
	return o
}

// timedOut reports whether an attempt ended since there was no answer, whoever gave up waiting.
func timedOut(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, &timeout) && timeout.Timeout()
}

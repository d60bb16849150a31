package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/tail"
)

// worker is one of the goroutines that call the publisher.
type worker struct{ *sessionState }

// run takes attempts from the ledger and returns their outcomes to it, until the ledger is drained.
func (w worker) run(ctx context.Context) {
	var outcomes []ledger.Outcome
	common := env.From(ctx).Shared // several stores share one limit on concurrent publishes
	for a := w.ledger.Next(nil, nil); a != nil; a = w.ledger.Next(a, outcomes) {
		if common != nil {
			common.Publisher.Enter(w.config.Concurrency)
		}

		spanCtx, span := w.startSpan(ctx, a)
		topic := a.Events[0].Topic
		began := time.Now()
		outcomes = w.publishUnlessHeld(spanCtx, a)

		if w.config.Observer != nil && outcomes[0].Result != ledger.NotTried {
			w.config.observe(metric.PublishTime, time.Since(began).Seconds(), topic)
		}
		if span != nil {
			span.End(firstFailure(outcomes))
		}
		if common != nil {
			common.Publisher.Leave()
		}
	}
}

// publishUnlessHeld publishes the events of an attempt, unless the broker would lose them.
func (w worker) publishUnlessHeld(ctx context.Context, a *ledger.Attempt) []ledger.Outcome {
	topic := eventOf(a.Events[0].Item).Topic
	err := w.guard.admit(w.reading, topic)
	var ticket *tail.Ticket
	if err == nil {
		ticket, err = w.tails.begin(topic)
	}
	if err == nil {
		outcomes := w.chargeAndPublish(w.withTicket(ctx, ticket, a.Events), a)
		ticket.End(slices.ContainsFunc(outcomes, isUnanswered))
		w.guard.noteOutcomes(ctx, topic, outcomes)
		return outcomes
	}

	outcomes := a.NotTried()
	if w.reading.Err() != nil && !isHold(err) { // the shutdown may have interrupted the check
		return outcomes
	}
	for i := range outcomes {
		outcomes[i] = outcomeOf(ctx, err)
	}
	cleanOutcomes(a.Events, outcomes)
	return outcomes
}

// chargeAndPublish publishes the events of an attempt, as a batch if it can. If an event may have
// crashed a relay, its attempt is first counted in the database.
func (w worker) chargeAndPublish(ctx context.Context, a *ledger.Attempt) []ledger.Outcome {
	var unloaded []*eventstore.Item
	for _, e := range a.Events {
		if e.Omitted > 0 {
			unloaded = append(unloaded, e.Item)
		}
	}

	if a.Charge && w.mayPublish(ctx) {
		e := a.Events[0]
		if err := w.chargeInAdvance(ctx, e.Item); err != nil {
			w.config.logOf(&e.Message).Warn("outbox: skipped an attempt that could not be recorded",
				"id", e.ID, "error", err)
			return a.NotTried()
		}
		a.Charged()
	}

	// The events go back to the outbox if their payloads do not arrive, and are read again.
	if len(unloaded) > 0 && w.loadPayloads(ctx, unloaded...) != nil {
		return a.NotTried()
	}
	if !w.mayPublish(ctx) {
		return a.NotTried()
	}
	if len(a.Events) > 1 {
		if outcomes := w.publishBatch(ctx, a.Events); outcomes != nil {
			return outcomes
		}
	}
	return w.publishSingly(ctx, a)
}

// mayPublish reports whether enough of the lease is left for a publish.
func (w worker) mayPublish(ctx context.Context) bool {
	return ctx.Err() == nil && w.lease.left() >= w.config.PublishTimeout
}

// publishBatch publishes several events in one call. It returns nil if their outcomes are
// unknown, because the publisher panicked or returned the wrong number of results.
func (w worker) publishBatch(
	ctx context.Context, events []*ledger.Event,
) (outcomes []ledger.Outcome) {
	defer waits.Watch(ctx, "publisher", w.config.PublishTimeout).Done()
	ctx, cancel := context.WithTimeout(ctx, w.config.PublishTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			w.config.Logger.Error("outbox: the publisher panicked; publishing the batch's events "+
				"one by one", "events", len(events), "panic", fmt.Sprintf("%T", p),
				"stack", scrub.Stack())
			outcomes = nil
		}
	}()
	batch := make([]*Message, len(events))
	for i, e := range events {
		batch[i] = w.outgoing(e.Item)
	}
	errs := w.publisher.(BatchPublisher).PublishBatch(ctx, batch)
	if len(errs) != len(batch) {
		w.config.Logger.Error("outbox: the publisher returned the wrong number of results; "+
			"publishing the batch's events one by one",
			"events", len(batch), "outcomes", len(errs))
		return nil
	}
	outcomes = make([]ledger.Outcome, len(errs))
	for i, err := range errs {
		outcomes[i] = outcomeOf(ctx, err)
	}
	cleanOutcomes(events, outcomes)
	return outcomes
}

// publishSingly publishes the events in sequence. It stops at the first event that gets no answer,
// because each of the others would wait as long.
func (w worker) publishSingly(ctx context.Context, a *ledger.Attempt) []ledger.Outcome {
	outcomes := a.NotTried()
	for i, e := range a.Events {
		if !w.mayPublish(ctx) {
			break
		}
		outcomes[i] = w.publishOrAwaitCapacity(ctx, a, e)
		if r := outcomes[i].Result; r == ledger.Unreachable || r == ledger.Silent {
			break
		}
	}
	return outcomes
}

// publishOrAwaitCapacity publishes an event. If a consumer in this process has no capacity, it
// waits and publishes again with a new PublishTimeout. After waiting for one PublishTimeout, the
// event goes back to the outbox, so that other events get a worker and its shard can move.
func (w worker) publishOrAwaitCapacity(
	ctx context.Context, a *ledger.Attempt, e *ledger.Event,
) ledger.Outcome {
	offers := new(relayed.Offers)
	outcome := w.publishOne(ctx, e, offers)
	turn := offers.Next()
	if turn == nil {
		return outcome
	}
	wait, cancel := context.WithTimeout(w.reading, w.config.PublishTimeout)
	defer cancel()
	for ; turn != nil && outcome.Result == ledger.Refused; turn = offers.Next() {
		release := w.awaitCapacity(wait, a, turn)
		if wait.Err() == nil && w.mayPublish(ctx) {
			outcome = w.publishOne(ctx, e, offers)
		} else {
			outcome.IsCrowded = true
		}
		release()
	}
	return outcome
}

// awaitCapacity lends the worker's place to other topics and stores while it waits for a turn.
func (w worker) awaitCapacity(
	ctx context.Context, a *ledger.Attempt, turn *relayed.Turn,
) (release func()) {
	if common := env.From(ctx).Shared; common != nil {
		common.Publisher.Leave()
		defer common.Publisher.Enter(w.config.Concurrency)
	}
	resume := w.ledger.Suspend(a)
	defer resume()
	return turn.Await(ctx)
}

// publishOne publishes an event within PublishTimeout. The caller has checked that the lease lasts
// that long. A panic of the publisher counts as a refusal.
func (w worker) publishOne(
	ctx context.Context, e *ledger.Event, offers *relayed.Offers,
) (o ledger.Outcome) {
	row := publication{worker: w, session: ctx, item: e.Item, owned: e.Ownership(), offers: offers}
	defer waits.Watch(ctx, "publisher", w.config.PublishTimeout).Done()
	ctx, cancel := context.WithTimeout(ctx, w.config.PublishTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err := fmt.Errorf("the publisher panicked: %T", p) // its value may be the payload
			w.config.logOf(&e.Message).Error("outbox: the publisher panicked",
				"id", e.ID, "type", e.TypeName(), "stack", scrub.Stack())
			o = ledger.Outcome{Result: ledger.Refused, Err: err}
		}
	}()
	err := row.sendOrTryVersions(ctx)
	o = outcomeOf(ctx, err)
	if o.Err == nil {
		return o
	}
	outcomes := []ledger.Outcome{o}
	cleanOutcomes([]*ledger.Event{e}, outcomes)
	return outcomes[0]
}

// publication is one attempt to publish a row. It implements relayed.Event.
type publication struct {
	worker
	session context.Context // outlasts the attempt
	item    *eventstore.Item
	owned   eventstore.Ownership
	offers  *relayed.Offers
}

func (p publication) send(ctx context.Context) error {
	return p.publisher.Publish(relayed.With(ctx, p), p.outgoing(p.item))
}

// WasTried implements relayed.Event.
func (p publication) WasTried() bool { return p.item.Attempts > 0 }

// Offers is for the local transport.
func (p publication) Offers() *relayed.Offers { return p.offers }

// outcomeOf classifies a publisher's error. Any unclassified error that arrives after the deadline
// counts as no answer, unless it is the result of a consumer.
func outcomeOf(ctx context.Context, err error) ledger.Outcome {
	if err == nil {
		return ledger.Outcome{Result: ledger.Acknowledged}
	}
	o := ledger.Outcome{
		Err: err, GaveUp: errors.Is(err, ErrPublisherClosed), Policy: relayed.PolicyOf(err),
	}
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
		if later, ok := errors.AsType[*retryAfter](err); ok {
			o.RetryAfter = max(0, later.delay)
		}
	}
	o.Doubtful = errors.Is(err, errDoubtful) && !o.Held && o.Result != ledger.Silent
	return o
}

// timedOut reports whether err is a timeout, whether of a context or of the network.
func timedOut(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, &timeout) && timeout.Timeout()
}

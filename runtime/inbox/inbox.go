package inbox

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Handler is what subscribers pass messages to. If Handle returns nil, the message may be
// acknowledged; otherwise the broker has to deliver it again. It may be called concurrently. *Inbox
// implements it; one of your own around it can count deliveries.
type Handler interface {
	Handle(ctx context.Context, m *outbox.Message) (Outcome, error)
}

// Outcome is what became of a delivery.
type Outcome int

const (
	// OutcomeFailed: nothing is changed, and the error says why.
	OutcomeFailed Outcome = iota
	// OutcomeApplied: the handler's transaction is committed.
	OutcomeApplied
	// OutcomeDuplicate: an earlier delivery was applied.
	OutcomeDuplicate
	// OutcomeIgnored: the consumer handles no version of the event, or has PolicyIgnore for those
	// that this release does not know, or the message is only for another consumer.
	OutcomeIgnored
	// OutcomeParked: the consumer gave up on the message, which is in the dead inbox.
	OutcomeParked
)

// String returns the outcome as a word.
func (o Outcome) String() string {
	switch o {
	case OutcomeFailed:
		return "failed"
	case OutcomeApplied:
		return "applied"
	case OutcomeDuplicate:
		return "duplicate"
	case OutcomeIgnored:
		return "ignored"
	case OutcomeParked:
		return "parked"
	default:
		return "unknown"
	}
}

// Inbox is one consumer's inbox. It is safe for concurrent use.
type Inbox[Tx any] struct {
	consumer   string
	store      Store[Tx]
	routes     map[string]Route[Tx]
	names      map[string]bool // of the events that it handles in some version
	catalogue  map[string]bool // of the events that Config.Catalogue has, or had
	config     Config
	middleware []Middleware
	observer   metrics.Observer // nil for none
	batches    *batches         // nil if each message is handled by itself
	settings   []string         // see KeepSettings
	fleet      fleet

	upkeep    sync.Mutex // held while Upkeep runs
	forgot    time.Time  // when old events were looked for
	forgotten outbox.ID  // and up to which one
	swept     int64      // the number of the last dead message that sweep checked
	// elsewhere has when replays were first seen that other processes have begun.
	elsewhere map[begunReplay]time.Time
}

// New returns the inbox of a consumer. Its routes are found by the type that a message carries,
// such as order.placed@1; New keeps the map. It panics if the consumer has no name or an argument
// is nil, which generated code excludes.
func New[Tx any](consumer string, store Store[Tx], routes map[string]Route[Tx]) *Inbox[Tx] {
	if consumer == "" || store == nil || routes == nil {
		panic(fmt.Sprintf("inbox: New(%q): consumer, store and routes are required", consumer))
	}
	names := map[string]bool{}
	for typeName := range routes {
		name, _, _ := strings.Cut(typeName, "@")
		names[name] = true
	}
	return &Inbox[Tx]{
		consumer: consumer, store: store, routes: routes, names: names,
		elsewhere: map[begunReplay]time.Time{},
	}
}

// Configure replaces the configuration, and returns the inbox. Call it before the inbox handles
// messages. It panics if the configuration contradicts itself, which generated code excludes.
func (i *Inbox[Tx]) Configure(config Config) *Inbox[Tx] {
	if err := config.validate(); err != nil {
		panic(err)
	}
	config.MaxAttempts = min(config.MaxAttempts, math.MaxInt32) // as databases count them
	i.config, i.batches, i.catalogue = config, nil, map[string]bool{}
	for _, t := range config.Catalogue.Types {
		i.catalogue[t.Name] = true
	}
	for _, name := range config.Catalogue.Former {
		i.catalogue[name] = true
	}
	if config.Batch > 1 {
		i.batches = &batches{size: config.Batch}
	}
	return i
}

// Config implements Maintained.
func (i *Inbox[Tx]) Config() Config { return i.config }

// Handle applies m in a transaction, at most once per event and consumer. It rings the store's
// doorbell after the commit, so that the relay finds what the route enqueued. The context that a
// route gets has the message's traceparent (outbox.Traceparent).
//
// Versions of one event may share an id: they are the same fact, which is applied once, in the
// version that arrives first. A version that the consumer does not know is a duplicate if another
// one has been applied. Otherwise Config.Unknown decides; by default it is an error, since a
// process of another release may handle it. So it does about an event that a newer release of the
// consumer's own service has added to the catalogue, and about one that another running release
// of the consumer handles.
//
// An event that an operator has had published again for one consumer is ignored by all others. That
// one applies it unless it has done so before, or has been told to do it again.
//
// A message that the consumer gives up on is in the dead inbox when Handle returns OutcomeParked.
// Config says when that is.
//
// Every error is a *HandlerError, and the message has to be delivered again. Nothing has been
// changed then, unless only the answer to the commit was lost: a redelivery is a duplicate in that
// case. Of what it wraps, errors.Is and errors.As find
//
//   - ErrInFlight: another delivery of the event is being handled at this moment;
//   - ErrUnknownVersion: the consumer handles other versions of the event;
//   - ErrUnknownEvent, which wraps that: the event is not in the catalogue of this release;
//   - ErrUndecodable: the payload is not what the catalogue says;
//   - ErrBlocked: the consumer gave up on the message, and later events of its key wait for it;
//   - ErrConnectionLost: the connection to the database was lost meanwhile;
//   - *outbox.EventError: the handler enqueued an event that is invalid;
//   - *PanicError: the route panicked;
//   - ErrTxEnded: the route ended the transaction;
//   - what the route, the store or the database returned.
func (i *Inbox[Tx]) Handle(ctx context.Context, m *outbox.Message) (Outcome, error) {
	if i.observer == nil {
		return i.deliver(ctx, m)
	}
	began := time.Now()
	outcome, err := i.deliver(ctx, m)
	i.measure(m, began, outcome, err)
	return outcome, err
}

// deliver is Handle without an Observer.
func (i *Inbox[Tx]) deliver(ctx context.Context, m *outbox.Message) (Outcome, error) {
	if m.OnlyFor != "" && m.OnlyFor != i.consumer {
		return OutcomeIgnored, nil
	}
	ctx = withArrival(ctx)
	if !i.names[m.Type] && !i.isNew(m) {
		return i.deliverUnhandled(ctx, m)
	}
	_ = i.announce(ctx) // Upkeep reports a failure
	switch {
	case !i.expects(m.Source):
		return i.fail(ctx, m, i.failure(m, false, ErrUnexpectedSource))
	case i.isSuspect(ctx, m):
		return i.handleSuspect(ctx, m)
	case i.isBatched(m):
		return i.handleInBatch(ctx, m)
	default:
		return i.handle(ctx, m)
	}
}

func (i *Inbox[Tx]) expects(source string) bool {
	return source == "" || len(i.config.Sources) == 0 || slices.Contains(i.config.Sources, source)
}

// isNew reports whether m is an event of the consumer's own service that only a newer release
// knows.
func (i *Inbox[Tx]) isNew(m *outbox.Message) bool {
	return m.Source != "" && m.Source == i.config.Catalogue.Service && !i.catalogue[m.Type] &&
		i.expects(m.Source)
}

func (i *Inbox[Tx]) handle(ctx context.Context, m *outbox.Message) (Outcome, error) {
	return i.conclude(ctx, m, i.call)
}

// conclude applies m and, if that fails, decides what becomes of it.
func (i *Inbox[Tx]) conclude(
	ctx context.Context, m *outbox.Message, call Route[Tx],
) (Outcome, error) {
	outcome, failed := i.apply(ctx, m, call)
	if failed != nil {
		return i.fail(ctx, m, failed)
	}
	return outcome, nil
}

func (i *Inbox[Tx]) failure(m *outbox.Message, called bool, err error) *HandlerError {
	return &HandlerError{
		Consumer: i.consumer, Type: m.TypeName(), ID: m.ID, Err: err, Called: called,
	}
}

// apply has call handle m in a transaction of its own, and nothing recorded of a failure.
func (i *Inbox[Tx]) apply(
	ctx context.Context, m *outbox.Message, call Route[Tx],
) (Outcome, *HandlerError) {
	var claim Claim
	var due int
	var started time.Time
	var err error
	if i.routes[m.TypeName()] != nil {
		claim, due, err = i.transact(ctx, m,
			func(ctx context.Context, tx Tx, m *outbox.Message) error {
				started = time.Now()
				return call(ctx, tx, m)
			})
	} else {
		claim, err = i.recall(ctx, m)
	}
	switch {
	case err != nil:
		return OutcomeFailed, i.failure(m, !started.IsZero() && hadItsTime(ctx, started), err)
	case claim == ClaimDuplicate:
		if due > 0 {
			i.store.Doorbell().Ring()
		}
		return OutcomeDuplicate, nil
	default:
		i.store.Doorbell().Ring()
		return OutcomeApplied, nil
	}
}

// recall returns ClaimDuplicate if another version of m was applied, and otherwise an error that
// wraps ErrUnknownVersion.
func (i *Inbox[Tx]) recall(ctx context.Context, m *outbox.Message) (Claim, error) {
	r, err := i.store.Handled(ctx, HandledParams{Consumer: i.consumer, Event: m.RecordID()})
	switch {
	case err != nil || r.Handled:
		return ClaimDuplicate, err
	case i.names[m.Type]:
		return ClaimDuplicate, ErrUnknownVersion
	default:
		return ClaimDuplicate, ErrUnknownEvent
	}
}

// transact returns how the transaction began, and how many events it made due.
func (i *Inbox[Tx]) transact(
	ctx context.Context, m *outbox.Message, call Route[Tx],
) (claim Claim, due int, err error) {
	_, err = i.store.InTx(ctx, InTxParams[Tx]{Run: func(tx Tx) error {
		claim, err = i.claim(ctx, tx, m)
		if err != nil {
			return err
		}
		switch claim {
		case ClaimFresh:
			return call(ctx, tx, m)
		case ClaimDuplicate:
			r, err := i.store.Redispatch(ctx, tx, RedispatchParams{Causation: m.ID})
			due = r.Due
			return err
		default:
			return ErrInFlight
		}
	}})
	return claim, due, err
}

// claim claims an event. One that is to be applied again is claimed by its own id, too: if the
// consumer has missed it so far, it has not from now on, and what else there is of it, such as a
// dead message, is a duplicate.
func (i *Inbox[Tx]) claim(ctx context.Context, tx Tx, m *outbox.Message) (Claim, error) {
	if hasFormerID(m) {
		return i.claimWithFormerID(ctx, tx, m)
	}
	c, err := i.store.Claim(ctx, tx, ClaimParams{Consumer: i.consumer, Event: m.RecordID()})
	if err != nil || c.Claim != ClaimFresh || m.RecordID() == m.ID {
		return c.Claim, err
	}
	own, err := i.store.Claim(ctx, tx, ClaimParams{Consumer: i.consumer, Event: m.ID})
	if own.Claim == ClaimInFlight {
		return ClaimInFlight, err
	}
	return ClaimFresh, err
}

// call runs the route, with the middleware around it. It returns a panic as an error, so that the
// transaction is rolled back and the process continues.
func (i *Inbox[Tx]) call(ctx context.Context, tx Tx, m *outbox.Message) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &PanicError{Value: value, Stack: string(debug.Stack())}
		}
	}()
	ctx = outbox.ContextWithTraceparent(ctx, m.Headers[outbox.HeaderTraceparent])
	if i.observer != nil {
		ctx = outbox.ContextWithObserver(ctx, i.observer)
	}
	route := i.routes[m.TypeName()]
	err = i.around(m, func(ctx context.Context) error {
		return withDeadline(ctx, route(ctx, tx, m))
	})(ctx)
	if err == nil {
		return ctx.Err() // the commit would fail, and look like a lost connection
	}
	return err
}

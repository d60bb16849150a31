package outboxtest

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Consumer describes a consumer under test. It needs exclusive use of its database.
type Consumer[Tx any] struct {
	Store Store[Tx]
	Inbox *inbox.Inbox[Tx] // such as events.NewInventory(store, handler)
	// Message is a message that the handler applies, such as outboxtest.Message(t,
	// events.OrderPlacedV1{…}).
	Message *outbox.Message
	// Set holds the messages for TestSet, in order. Include several that change the same row.
	Set []*outbox.Message
	// Effects returns the state that the handler changes, as seen from outside its transaction: for
	// example, rows or calls to another system. Results are compared with reflect.DeepEqual.
	// Effects may be nil if the handler only enqueues events, which are always counted.
	Effects func() any
}

// TestConsumer checks that a message takes effect exactly once despite duplicates, crashes and
// cancellation. It detects handlers that write or enqueue outside their transaction, or swallow
// errors. It calls open for each check; every call must use a fresh database.
//
// Effects outside the transaction, such as calls to another system, can be repeated after a
// failure. Omit them from Effects, or make that system and its fake deduplicate by event id.
func TestConsumer[Tx any](t *testing.T, open func(t *testing.T) Consumer[Tx]) {
	for name, check := range map[string]func(Consumer[Tx], testing.TB){
		"a duplicate, as after a crash that follows the commit": Consumer[Tx].appliesOnce,
		"a redelivery while the first delivery is in flight":    Consumer[Tx].testInFlight,
		"a crash before the commit":                             Consumer[Tx].testCrash,
		"a panic":                                               Consumer[Tx].testPanic,
		"a context that has ended":                              Consumer[Tx].testEndedContext,
		"what it enqueues has its event as cause":               Consumer[Tx].testCausation,
	} {
		t.Run(name, func(t *testing.T) {
			c := open(t)
			defer enclosing.Watch(parts.Of(c.Store).Instance, t.Log)()
			check(c, t)
		})
	}
}

// fault is what happens around a call of the handler, which is next.
type fault[Tx any] func(ctx context.Context, tx Tx, m *outbox.Message, next inbox.Route[Tx]) error

// deliver hands the message to the consumer, with a fault that ends with this delivery.
func (c Consumer[Tx]) deliver(t testing.TB, f fault[Tx]) (inbox.Outcome, error) {
	var over atomic.Bool
	defer over.Store(true)
	c.Inbox.Intercept(func(next inbox.Route[Tx]) inbox.Route[Tx] {
		return func(ctx context.Context, tx Tx, m *outbox.Message) error {
			if over.Load() {
				return next(ctx, tx, m)
			}
			return f(ctx, tx, m, next)
		}
	})
	return c.Inbox.Handle(t.Context(), c.Message)
}

var errCrash = errors.New("outboxtest: simulated crash before the commit")

func (c Consumer[Tx]) testCrash(t testing.TB) {
	c.leavesNothing(t, func() error { return errCrash })
}

func (c Consumer[Tx]) testPanic(t testing.TB) {
	c.leavesNothing(t, func() error { panic(errCrash) })
}

// leavesNothing checks that a delivery leaves nothing behind if it fails once the handler has done
// its work, and that the next one is applied.
func (c Consumer[Tx]) leavesNothing(t testing.TB, fail func() error) {
	t.Helper()
	before := c.look(t)
	outcome, err := c.deliver(t,
		func(ctx context.Context, tx Tx, m *outbox.Message, next inbox.Route[Tx]) error {
			if err := next(ctx, tx, m); err != nil {
				return err
			}
			return fail()
		})
	if !errors.Is(err, errCrash) {
		t.Fatalf(notApplied, outcome, err)
	}
	c.expect(t, before, "a rolled-back delivery left effects behind: does the handler "+
		"write outside its transaction?")
	c.appliesOnce(t)
}

// testEndedContext has the handler called with a context that has ended. It may apply the event all
// the same, if it needs no context; but it must not pretend to.
func (c Consumer[Tx]) testEndedContext(t testing.TB) {
	before := c.look(t)
	outcome, _ := c.deliver(t,
		func(ctx context.Context, tx Tx, m *outbox.Message, next inbox.Route[Tx]) error {
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			return next(ctx, tx, m)
		})
	switch {
	case outcome != inbox.OutcomeApplied:
		c.expect(t, before, "a failed delivery left effects behind: does the handler write "+
			"outside its transaction?")
		c.appliesOnce(t)
	case reflect.DeepEqual(c.look(t), before):
		t.Fatal("the handler returned nil without any effect on a cancelled context, so " +
			"the event counts as handled: does it swallow an error?")
	}
}

// testInFlight delivers the message again while the handler is at work.
func (c Consumer[Tx]) testInFlight(t testing.TB) {
	before := c.look(t)
	begun, ended := make(chan struct{}), make(chan error, 1)
	begin := sync.OnceFunc(func() { close(begun) })
	go func() {
		_, err := c.deliver(t,
			func(ctx context.Context, tx Tx, m *outbox.Message, next inbox.Route[Tx]) error {
				begin()
				return next(ctx, tx, m)
			})
		ended <- err
	}()
	var first error
	select {
	case <-begun:
		// Depending on the database, this one is refused or waits for the other.
		outcome, err := c.Inbox.Handle(t.Context(), c.Message)
		first = <-ended
		if outcome != inbox.OutcomeDuplicate && !errors.Is(err, inbox.ErrInFlight) {
			t.Errorf("the second delivery was %v: %v", outcome, err)
		}
	case first = <-ended:
	}
	if first != nil {
		t.Fatalf("the first delivery failed: %v", first)
	}
	c.isDuplicate(t, before)
}

// testCausation checks that a duplicate can make due what the first delivery enqueued.
func (c Consumer[Tx]) testCausation(t testing.TB) {
	outcome, err := c.deliver(t,
		func(ctx context.Context, tx Tx, m *outbox.Message, next inbox.Route[Tx]) error {
			known := map[outbox.ID]bool{}
			for _, earlier := range listEnqueued(t, c.Store, tx) {
				known[earlier.ID] = true
			}
			if err := next(ctx, tx, m); err != nil {
				return err
			}
			for _, e := range listEnqueued(t, c.Store, tx) {
				if !known[e.ID] && e.CausationID != m.ID {
					t.Errorf("the handler enqueued %s without its event as the cause, so a "+
						"duplicate cannot make it due: enqueue it through the handler's "+
						"transaction, or with outbox.WithCausation", e.TypeName())
				}
			}
			return nil
		})
	if outcome != inbox.OutcomeApplied {
		t.Fatalf(notApplied, outcome, err)
	}
}

const notApplied = "got outcome %v, want the message to be applied: %v"

// appliesOnce delivers the message until it is a duplicate.
func (c Consumer[Tx]) appliesOnce(t testing.TB) {
	t.Helper()
	before := c.look(t)
	outcome, err := c.Inbox.Handle(t.Context(), c.Message)
	if outcome != inbox.OutcomeApplied {
		t.Fatalf(notApplied, outcome, err)
	}
	c.isDuplicate(t, before)
}

// isDuplicate checks that the message has had an effect since before, and has no further one.
func (c Consumer[Tx]) isDuplicate(t testing.TB, before seen) {
	t.Helper()
	after := c.look(t)
	if reflect.DeepEqual(before, after) {
		t.Fatalf("the message was applied with no visible effect: Effects must return the state "+
			"that the handler changes, but returned %v before and after", after.effects)
	}
	outcome, err := c.Inbox.Handle(t.Context(), c.Message)
	if outcome != inbox.OutcomeDuplicate {
		t.Fatalf("got outcome %v for the redelivery, want %v: %v", outcome,
			inbox.OutcomeDuplicate, err)
	}
	c.expect(t, after, "the message took effect twice.")
}

// seen is what others see of a consumer's work.
type seen struct {
	pending int // events
	effects any
}

func (c Consumer[Tx]) look(t testing.TB) seen {
	t.Helper()
	b, err := c.Store.CountBacklog(t.Context(), storage.CountBacklogParams{Limit: newest})
	if err != nil {
		t.Fatalf("outboxtest: %v", err)
	}
	now := seen{pending: b.Pending + b.Delayed}
	if c.Effects != nil {
		now.effects = c.Effects()
	}
	return now
}

func (c Consumer[Tx]) expect(t testing.TB, want seen, problem string) {
	t.Helper()
	if got := c.look(t); !reflect.DeepEqual(got, want) {
		t.Fatalf("%s Got %d pending events and effects %+v, want %d and %+v", problem,
			got.pending, got.effects, want.pending, want.effects)
	}
}

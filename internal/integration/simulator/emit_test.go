package simulator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// emitFeatures is like features, for what handlers write in plans with events or stores.
var emitFeatures = map[string]int{"emits": 60, "duplicate": 70}

func (c chooser) addEmits(p plan) plan {
	p.Emits = c.has["emits"]
	if p.Emits && c.has["duplicate"] {
		p.steps = slices.Insert(p.steps, 0, step{Do: "duplicate", N: pick(c, 1, 6, 6)})
	}
	return p
}

// echo is the event that a handler emits. Relays publish it to the checks instead of a broker.
type echo sqlite.ThingHappenedV1

const echoTopic = "echoes"

func (echo) EventKey() string            { return "" }
func (echo) EventType() outbox.EventType { return thing{isEcho: true, version: 1}.EventType() }

var echoType = outbox.PayloadTypeOf[echo]("entity", "n")

// handlerTx is a handler's transaction with its store.
type handlerTx struct {
	dbTx
	store      store
	atomically atomicallyFunc
}

type atomicallyFunc func(context.Context, func(context.Context, dbTx) error) error

func atomicallyOf[Tx any](s inbox.Store[Tx]) atomicallyFunc {
	generated := s.(interface {
		Atomically(context.Context, func(context.Context, Tx) error) error
	})
	return func(ctx context.Context, f func(context.Context, dbTx) error) error {
		return generated.Atomically(ctx,
			func(ctx context.Context, tx Tx) error { return f(ctx, wrap(tx)) })
	}
}

// write writes the effects of a call. With Emits, each event writes through Atomically, and some
// also make a nested call that fails.
func (w *world) write(ctx context.Context, c *handlerCall) error {
	if !w.Emits {
		return c.tx.exec(ctx, insertEffects(c.numbers...))
	}
	for at, n := range c.numbers {
		err := c.tx.atomically(c.delivered[at].Context, func(ctx context.Context, tx dbTx) error {
			err := w.emit(ctx, c.tx.store, tx, n)
			if err == nil && n%4 == 0 {
				err = w.emitAndUndo(ctx, c.tx, n)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// emit writes the effect of an invocation, its echo, and a job if the store has jobs. The job is
// never due, so that the checks find it in its table.
func (w *world) emit(ctx context.Context, s store, tx dbTx, n int) error {
	err := tx.exec(ctx, insertEffects(n))
	if err == nil {
		err = s.enqueue(ctx, tx, []thing{{isEcho: true, version: 1, N: int64(n)}})
	}
	if parts.Of(s).Jobs != nil && err == nil {
		var id outbox.ID
		w.locked(func() { id = w.invocations[n].job })
		_, err = jobs.Enqueue(ctx, s, tx.unwrap(), task{Kind: "plain", N: int64(n)},
			jobs.WithID(id), jobs.After(2*longestRun))
	}
	return err
}

// emitAndUndo repeats an invocation's writes in a call of Atomically that fails. The handler
// continues, and none of those writes may remain.
func (w *world) emitAndUndo(ctx context.Context, outer handlerTx, n int) error {
	w.locked(func() {
		e := w.invocations[n].event
		n = len(w.invocations)
		w.invocations = append(w.invocations, &invocation{
			event: e, job: uuid.New(), check: "once",
			reason: fmt.Sprintf("Atomically failed for %v, but its write remains", e),
		})
	})
	err := outer.atomically(ctx, func(ctx context.Context, tx dbTx) error {
		return cmp.Or(w.emit(ctx, outer.store, tx, n), errBroken)
	})
	if err == errBroken {
		return nil
	}
	return err
}

// leaveCallRunning starts a call of Atomically that is half done when its handler returns. The
// handler must still commit, and without the writes that the call then undoes.
func (w *world) leaveCallRunning(ctx context.Context, c *handlerCall) {
	halfDone := make(chan struct{})
	signal := sync.OnceFunc(func() { close(halfDone) })
	tx := c.tx
	tx.atomically = func(ctx context.Context, f func(context.Context, dbTx) error) error {
		return c.tx.atomically(ctx, func(ctx context.Context, tx dbTx) error {
			err := f(ctx, tx)
			signal()
			time.Sleep(time.Millisecond)
			return err
		})
	}
	go func() {
		defer signal()
		_ = w.emitAndUndo(ctx, tx, c.numbers[0]) // a lost connection also fails the commit
	}()
	<-halfDone
}

// receiveEcho checks an echo that a relay publishes.
func (w *world) receiveEcho(m *outbox.Message) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var e echo
	w.read(json.Unmarshal(m.Payload, &e))
	i := w.invocations[e.N]
	if w.refusesEchoes && strings.HasSuffix(i.key, "twice") { // see duplicate
		return outbox.RetryAfter(errRefused, time.Hour)
	}
	w.readEffects(i.lane.database)
	i.echoed = true
	if !i.committed {
		w.fail("emitted", "a call for %v was rolled back, but its event was published", i.event)
	} else if m.CausationID != i.cause {
		w.fail("emitted", "the handler of %v emitted an event caused by %s", i.event, m.CausationID)
	} else if got := m.Headers[tenantHeader]; got != tenantOf(int64(i.n)) {
		w.fail("tenant", "the handler of %v emitted an event of the tenant %q", i.event, got)
	}
	return nil
}

// awaitEchoes checks that each committed invocation's echo is published promptly.
func (w *world) awaitEchoes(check string) {
	isMissing := func(i *invocation) bool { return i.committed && !i.echoed }
	began, allowed := time.Now(), promptly
	if !w.simulated {
		allowed = eventually.Patience
	}
	for n := 0; n >= 0 && w.pass(time.Second); {
		w.locked(func() {
			n = slices.IndexFunc(w.invocations, isMissing)
			if n >= 0 && time.Since(latest(began, w.calm)) > allowed {
				w.fail(check, "the event that %v caused is not published", w.invocations[n].event)
			}
		})
	}
}

// checkEmitted checks that exactly the committed invocations have left an echo and a job.
func (w *world) checkEmitted() {
	w.awaitEchoes("emitted")
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeAll()
	for _, i := range w.invocations {
		s := i.lane.store
		if parts.Of(s).Jobs == nil {
			return
		}
		_, err := jobs.Find(w.t.Context(), s, i.job)
		if err == nil && !i.committed { // it may have committed just now
			w.readEffects(i.lane.database)
		}
		if i.committed != (err == nil) {
			w.fail("emitted", "a call for %v has committed: %t; the search for its job gives: %v",
				i.event, i.committed, err)
		}
	}
}

// duplicate delivers s.N events again while their echoes wait for a distant retry. That must make
// the echoes due. The step needs a healthy service.
func (w *world) duplicate(s step) {
	w.settle()
	var calm time.Time
	w.locked(func() { calm, w.refusesEchoes = w.calm, w.simulated && w.MaxRetryDelay == 0 })
	w.pass(time.Until(calm))
	command := "events replay --consumer " + consumer
	var all []*event
	for n := range s.N { // several keys, so that the duplicates can form a batch or set
		e := w.post(step{Key: fmt.Sprint(n, "twice"), Versions: w.replica(0).release.one()}, nil)
		all, command = append(all, e), command+" "+e.id.String()
	}
	w.pass(2 * tick)
	w.locked(func() {
		w.observeAll()
		w.prepare(command, all, nil)
		w.refusesEchoes = false
	})
	w.change(command)
	w.awaitEchoes("repair")
}

// echoingTransport is the local transport, but passes echoes to the checks.
type echoingTransport struct {
	*outboxlocal.Transport
	w *world
}

func (t echoingTransport) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	p, err := t.Transport.Publisher(ctx, topology)
	return echoingPublisher{p, t.w}, err
}

type echoingPublisher struct {
	outbox.Publisher
	w *world
}

func (p echoingPublisher) Publish(ctx context.Context, m *outbox.Message) error {
	if m.Topic == echoTopic {
		return p.w.receiveEcho(m)
	}
	return p.Publisher.Publish(ctx, m)
}

func TestDuplicateMakesEmittedEventsDue(t *testing.T) {
	for name, s := range map[string]settings{
		"single": {}, "batch": {Batch: 10}, "set": {Set: 10}, "local": {Local: true},
	} {
		t.Run(name, func(t *testing.T) {
			s.Release, s.Emits = v1, true
			mustPass(t, s, step{Do: "duplicate", N: 6})
		})
	}
}

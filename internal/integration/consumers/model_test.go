package consumers_test

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var seeds = flag.Uint64("seeds", 12, "how many seeds of the consumer model to run")

const (
	modelKeys    = 12
	eventsPerKey = 8
	faultyRounds = 25 // handlers behave after these
	maxRounds    = 500
)

var errRefused = errors.New("refused")

// fact is an event that must have one effect, whichever of its versions is applied.
type fact struct {
	n      int
	key    string
	tenant bool
	fault  int          // an index into model.faults
	faulty int32        // how many calls of its handler misbehave
	failed atomic.Int32 // how many have

	acknowledged, discarded bool
	parked                  atomic.Bool
	active, overlaps        atomic.Int32 // deliveries
}

// enter records the start of a delivery. The caller must call leave at its end.
func (f *fact) enter() (leave func()) {
	if f.active.Add(1) > 1 {
		f.overlaps.Add(1)
	}
	return func() { f.active.Add(-1) }
}

// chargeable returns how many attempts the event may have used. To a simultaneous delivery, an
// attempt that is counted but has no claim yet looks like a crash.
func (f *fact) chargeable() int32 { return f.failed.Load() + f.overlaps.Load() }

// queued is a message in the model's broker, which delivers the first one of each key.
type queued struct {
	outbox.Message
	delivered bool
}

// model runs two releases of a consumer against a broker and an operator. The seed fixes the
// configuration, events and faults; the scheduler decides which messages share a batch.
type model[Tx any] struct {
	*testing.T
	engine[Tx]
	random   *rand.Rand
	store    inbox.Store[Tx]
	db       *sql.DB
	config   inbox.Config
	replicas [2]*inbox.Inbox[Tx] // the first does not know version 2
	retriers [2]*inbox.Retrier
	room     int64 // for waiting messages
	stored   int
	sets     atomic.Int32 // of several events
	offered  sync.Map     // the keys of messages that were passed to Retrier.Store
	faults   []func(context.Context, Tx) error
	fixed    bool
	facts    []*fact
	byID     map[outbox.ID]*fact
	queues   [modelKeys][]*queued
}

func testModel[Tx any](t *testing.T, e engine[Tx]) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			newModel(t, e, seed).run()
		})
	}
}

func newModel[Tx any](t *testing.T, e engine[Tx], seed uint64) *model[Tx] {
	m := &model[Tx]{
		T: t, engine: e, random: rand.New(rand.NewPCG(seed, 0)), byID: map[outbox.ID]*fact{},
		config: inbox.Config{
			Batch: []int{10, 3, 10, 1}[seed/2%4], MaxAttempts: []int{1, 3, 0}[seed%3],
			OnFailure: []inbox.Policy{inbox.PolicyPark, inbox.PolicyBlock}[seed%2],
		},
	}
	if seed%12 >= 8 {
		m.config.Set = []int{20, 5}[seed/2%2]
	}
	m.room = []int64{1000, 1000, 10, 1000, -1}[seed%5]
	m.store, m.db = e.open(t)
	m.faults = append(m.faults, e.commit, e.rollback,
		func(context.Context, Tx) error { return errRefused },
		func(context.Context, Tx) error { return outbox.Permanent(errRefused) },
		func(context.Context, Tx) error { panic(errRefused) },
		func(context.Context, Tx) error { runtime.Goexit(); return nil })
	for _, s := range e.endings {
		m.faults = append(m.faults,
			func(ctx context.Context, tx Tx) error { return e.exec(ctx, tx, s) })
	}
	for n := range modelKeys * eventsPerKey {
		event := outbox.Message{
			ID: uuid.New(), Type: "thing.happened", Key: fmt.Sprint(n % modelKeys),
		}
		m.publish(n%modelKeys, event, [][]int32{{1}, {1}, {2}, {1, 2}, {2, 1}}[m.random.IntN(5)]...)
	}
	m.restart(0)
	m.restart(1)
	return m
}

func (m *model[Tx]) oneIn(n int) bool { return m.random.IntN(n) == 0 }

func (m *model[Tx]) publish(key int, event outbox.Message, versions ...int32) {
	f := &fact{n: len(m.facts), key: event.Key, tenant: m.oneIn(4) && m.setTenant != ""}
	f.tenant = f.tenant && m.config.Set == 0 // a set has one handler call, and so one tenant
	if m.oneIn(5) {
		f.fault, f.faulty = m.random.IntN(len(m.faults)), 1+m.random.Int32N(6)
	}
	m.facts, m.byID[event.RecordID()] = append(m.facts, f), f
	for _, event.Version = range versions {
		m.queues[key] = append(m.queues[key], &queued{Message: event})
	}
}

func (m *model[Tx]) restart(replica int) {
	route := m.handle
	if m.config.Set > 0 {
		route = m.handleSet
	}
	routes := map[string]inbox.Route[Tx]{"thing.happened@1": route}
	if replica == 1 {
		routes["thing.happened@2"] = route
	}
	m.replicas[replica] = inbox.New("books", m.store, routes).Configure(m.config)
	m.retriers[replica] = m.newRetrier(m.replicas[replica])
}

// shutdownKey holds a function that counts down to the shutdown of a replica.
type shutdownKey struct{}

func (m *model[Tx]) handle(ctx context.Context, tx Tx, event *outbox.Message) error {
	f := m.byID[event.RecordID()]
	if err := m.write(ctx, tx, f); err != nil || !m.misbehaves(f) {
		return err
	}
	f.failed.Add(1)
	return m.faults[f.fault](ctx, tx)
}

func (m *model[Tx]) misbehaves(f *fact) bool { return !m.fixed && f.failed.Load() < f.faulty }

func (m *model[Tx]) write(ctx context.Context, tx Tx, f *fact) error {
	statement := fmt.Sprintf("INSERT INTO effect (n) VALUES (%d)", f.n)
	if f.tenant {
		statement = m.setTenant + "; " + statement
	}
	if err := m.exec(ctx, tx, statement); err != nil {
		return err
	}
	if countDown, ok := ctx.Value(shutdownKey{}).(func()); ok {
		countDown()
	}
	return nil
}

func (m *model[Tx]) run() {
	for round := range maxRounds {
		m.fixed = round >= faultyRounds
		delivered := m.deliver()
		dead := m.check()
		if delivered == 0 && len(dead) == 0 {
			m.checkReleased()
			equal(m.T, "sets were formed", m.sets.Load() > 0, m.config.Set > 0)
			return
		}
		m.operate(dead)
		m.upkeep()
	}
	m.Fatalf("messages are still queued or dead after %d rounds", maxRounds)
}

// deliver hands the first messages of every key to a replica, which may shut down meanwhile.
func (m *model[Tx]) deliver() (delivered int) {
	ctx, cancel := context.WithCancel(m.Context())
	defer cancel()
	replica := min(1, m.random.IntN(4))
	if !m.fixed && m.oneIn(6) {
		var left atomic.Int32
		left.Store(1 + m.random.Int32N(modelKeys))
		ctx = context.WithValue(ctx, shutdownKey{}, func() {
			if left.Add(-1) == 0 {
				cancel()
			}
		})
		defer m.restart(replica)
	}
	var results [modelKeys][]inbox.Result
	var stored [modelKeys]int
	var running sync.WaitGroup
	m.retry(ctx, &running)
	for key, queue := range m.queues {
		if len(queue) == 0 {
			continue
		}
		to, run := replica, queue[:min(len(queue), 4)]
		if delivered++; queue[0].delivered {
			to = m.random.IntN(2)
		}
		successors, patient := m.random.IntN(3), m.oneIn(3)
		running.Go(func() {
			results[key] = m.deliverRun(ctx, m.replicas[to], run)
			last := len(results[key]) - 1
			if err, next := results[key][last].Err, queue[last+1:]; err != nil && !patient {
				stored[key] = m.save(ctx, to, queue[last], err, next[:min(len(next), successors)])
			}
		})
	}
	running.Wait()
	for key := range results {
		m.acknowledgeAll(key, results[key], stored[key])
	}
	return delivered
}

// acknowledgeAll answers a key's results, and the stored messages that follow them.
func (m *model[Tx]) acknowledgeAll(key int, results []inbox.Result, stored int) {
	var lost []*queued // acknowledgements
	for _, r := range results {
		if r.Err != nil {
			break
		}
		q := m.queues[key][0]
		m.queues[key] = m.queues[key][1:]
		if m.acknowledge(key, q.Message, r.Outcome); m.oneIn(10) {
			lost = append(lost, q)
		}
	}
	m.acknowledgeStored(key, stored)
	m.queues[key] = append(lost, m.queues[key]...)
}

// acknowledge sometimes has the event applied again.
func (m *model[Tx]) acknowledge(key int, event outbox.Message, outcome inbox.Outcome) {
	f := m.byID[event.RecordID()]
	f.acknowledged = true
	m.noteOutcome(f, outcome)
	if outcome == inbox.OutcomeApplied && m.oneIn(15) {
		event.OnlyFor, event.ReplayID = "books", uuid.New()
		m.publish(key, event, event.Version)
	}
}

// operate replays and discards dead messages with the operator's commands.
func (m *model[Tx]) operate(dead []inbox.DeadMessage) {
	for _, d := range dead {
		verb := "replay"
		if d.Waiting() {
			verb = "retry-now"
		}
		// Once handlers are fixed, waiting messages must make progress without an operator.
		if !m.fixed && !m.oneIn(4) || d.Waiting() && (m.fixed || !m.oneIn(4)) {
			continue
		} else if d.Blocking && m.oneIn(4) {
			verb = "park"
			for _, other := range dead {
				if other.ID == d.ID {
					m.byID[other.RecordID()].parked.Store(true)
				}
			}
		} else if m.oneIn(4) {
			verb = "discard"
			for _, other := range dead {
				if other.ID == d.ID {
					m.byID[other.RecordID()].discarded = true
				}
			}
		}
		servicetest.Command(m, operate.Config{Store: m.store.(operate.Store)},
			fmt.Sprintf("inbox %s %s --write --reason model", verb, d.ID))
		if verb == "discard" || verb == "park" {
			return // the list is out of date
		}
	}
}

func (m *model[Tx]) upkeep() {
	var running sync.WaitGroup
	for _, replica := range m.replicas {
		running.Go(func() {
			err := replica.Upkeep(m.Context())
			if err != nil && !errors.Is(err, inbox.ErrConnectionLost) {
				m.Errorf("upkeep: %v", err)
			}
		})
	}
	running.Wait()
}

// check verifies the invariants, and returns the dead and waiting messages.
func (m *model[Tx]) check() []inbox.DeadMessage {
	dead, err := m.store.ListDeadMessages(m.Context(),
		inbox.ListDeadMessagesParams{Filter: inbox.Filter{State: inbox.StateAny}, Limit: 1000})
	must(m.T, err)
	dead.Messages = slices.DeleteFunc(dead.Messages, m.discardIfCommitted)
	effects := column(m.T, m.db, "SELECT n FROM effect ORDER BY seq")
	m.checkEffects(effects, dead.Messages)
	m.checkOrder(effects)
	m.checkHeld(dead.Messages)
	m.checkCharges(dead.Messages)
	if m.Failed() {
		m.Fatalf("configuration: %+v", m.config)
	}
	return dead.Messages
}

// discardIfCommitted discards a message whose handler committed. checkEffects then requires its
// effect.
func (m *model[Tx]) discardIfCommitted(d inbox.DeadMessage) bool {
	if !strings.HasPrefix(d.Error, "the handler committed") {
		return false
	}
	_, err := m.store.DiscardDeadMessages(m.Context(),
		inbox.DiscardDeadMessagesParams{Consumer: "books", Numbers: []int64{d.Number}})
	must(m.T, err)
	return true
}

// checkEffects: an acknowledged message has exactly one effect, with its own tenant, or is dead.
func (m *model[Tx]) checkEffects(effects []int, dead []inbox.DeadMessage) {
	count, listed := map[int]int{}, map[*fact]bool{}
	for _, n := range effects {
		count[n]++
	}
	for _, d := range dead {
		listed[m.byID[d.RecordID()]] = true
	}
	north := column(m.T, m.db, "SELECT n FROM effect WHERE tenant = 'north'")
	for n, f := range m.facts {
		switch {
		case count[n] > 1:
			m.Errorf("doubled: event %d has %d effects", n, count[n])
		case count[n] == 0 && f.acknowledged && !listed[f] && !f.discarded:
			m.Errorf("lost: event %d was acknowledged without an effect or a record", n)
		case count[n] == 1 && f.tenant != slices.Contains(north, n):
			m.Errorf("misattributed: event %d has another's tenant", n)
		}
	}
}

// checkOrder: only parked messages leave the order of their key.
func (m *model[Tx]) checkOrder(effects []int) {
	last := map[string]int{}
	for _, n := range effects {
		f := m.facts[n]
		if f.parked.Load() {
			continue
		}
		if n < last[f.key] {
			m.Errorf("order: event %d was applied after %d", n, last[f.key])
		}
		last[f.key] = max(last[f.key], n)
	}
}

// checkCharges: a message is charged only for its own failures.
func (m *model[Tx]) checkCharges(dead []inbox.DeadMessage) {
	charge := func(place any, id outbox.ID, attempts int32) {
		if f := m.byID[id]; attempts > f.chargeable() {
			m.Errorf("overcharged: event %d has %d attempts for %d failures, in %+v",
				f.n, attempts, f.failed.Load(), place)
		}
	}
	for _, d := range dead {
		if charge(d, d.RecordID(), d.Attempts); d.Blocking && !d.Waiting() {
			charge(d, d.RecordID(), 1)
		}
	}
	rows, err := m.db.QueryContext(m.Context(),
		"SELECT event_id, attempts FROM inbox_attempt WHERE consumer = 'books'")
	must(m.T, err)
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var id uuid.UUID
		var attempts int32
		must(m.T, rows.Scan(&id, &attempts))
		charge("inbox_attempt", id, attempts)
	}
	must(m.T, rows.Err())
}

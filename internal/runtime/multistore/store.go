package multistore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// State is the condition of a store, as its metric names it.
type State string

// The states of a store.
const (
	Starting   State = "starting"
	Ready      State = "ready"
	Slow       State = "slow" // the poller gets no answer, but the database is reachable
	Down       State = "down"
	Unmigrated State = "unmigrated"
	Refused    State = "refused"
	Suspended  State = "suspended"
)

func (s State) serves() bool { return s == Ready || s == Slow }

// StateOf returns the state of a store that has failed with err.
func StateOf(err error) State {
	switch {
	case errors.Is(err, broker.ErrSuspended):
		return Suspended
	case errors.Is(err, outbox.ErrMigrationMissing):
		return Unmigrated
	case errors.Is(err, outbox.ErrUnusable):
		return Refused
	}
	return Down
}

// Store is one entry of the list.
type Store struct {
	stores.Location
	// Handle is set before the store is first ready.
	Handle *Handle
	// Monitored is updated by the function that Config.Measure returns.
	Monitored survey.Monitored

	set         *Set
	log         *slog.Logger
	resources   *env.Resources
	remove      context.CancelFunc
	settled     chan struct{} // closed when the state is no longer Starting
	users       sync.WaitGroup
	values      sync.Map      // see Cached
	wake        chan struct{} // for the loop that starts roles
	maintenance chan struct{} // for the loop that checks and visits
	listeners   listeners

	stalled        moment // when a stallGuard last refused a delivery
	writeTested    moment
	needsWriteTest atomic.Bool

	mu       sync.Mutex
	state    State
	failure  error           // why it does not serve
	up       context.Context // ends when it fails
	fail     context.CancelFunc
	closing  bool
	named    time.Time // when it last passed a check
	answers  bool      // the poller's last look succeeded
	failures int       // consecutive looks that did not
	work     [kinds]demand
	runs     map[*role]*run
	visits   map[*role]time.Time // when each is next due
	visiting map[*role]bool
	rested   time.Time // when the poller may look again after a slow answer
	paused   bool      // the poller last found a paused consumer
	polls    int64     // see eventstore.PeekResult
	polled   bool      // they have changed, so the inboxes need a visit
	poke     func()    // has the poller plan again
	stale    bool      // its gauges may have changed
}

func newStore(s *Set, l stores.Location, remove context.CancelFunc) *Store {
	st := &Store{
		Location: l, set: s, log: s.config.Logger.With("store", l.Name), remove: remove,
		state: Starting, failure: errors.New("it is starting"), settled: make(chan struct{}),
		wake: make(chan struct{}, 1), maintenance: make(chan struct{}, 1),
		runs: map[*role]*run{}, visits: map[*role]time.Time{}, visiting: map[*role]bool{},
	}
	st.resources = &env.Resources{
		Listener: st.listen, Transactions: s.transactions, Jobs: s.jobs,
		JobConnections: s.config.JobWorkers, Publisher: s.publisher.Share(),
		PollInterval: s.pollInterval,
	}
	return st
}

// run opens the store and keeps it until ctx ends. It then waits for the store's work.
func (st *Store) run(ctx context.Context) {
	defer st.set.gauges.forget(st, time.Time{})
	if !st.open(ctx) {
		return
	}
	defer st.Handle.Close()
	var loops sync.WaitGroup
	loops.Go(func() { st.maintain(ctx) })
	if st.set.config.Forward {
		loops.Go(func() { outbox.ForwardWakeups(ctx, st.Handle.Store) })
	}
	unwatch := st.set.watch(ctx, st)
	st.runRoles(ctx)
	st.mu.Lock()
	st.closing = true
	st.mu.Unlock()
	st.users.Wait()
	unwatch() // only now, since it interrupts the work of a store that fails meanwhile
	loops.Wait()
}

func (st *Store) open(ctx context.Context) bool {
	for attempt := 1; ; attempt++ {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		h, err := Open(limited, st.set.config.Config, st.set.budget, st.Location)
		cancel()
		if err == nil {
			if err = st.set.config.Check(h); err == nil {
				st.Handle = h
				return true
			}
			h.Close()
		}
		st.setState(Refused, err)
		if !waits.Sleep(ctx, waits.BackoffBound(attempt, time.Second, time.Minute)) {
			return false
		}
	}
}

// State returns the store's condition.
func (st *Store) State() State {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.state
}

// Failure returns the reason why the store is not ready, or nil.
func (st *Store) Failure() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.failure
}

// Fail stops the store's work until it has passed another check.
func (st *Store) Fail(err error) { st.setState(StateOf(err), err) }

func (st *Store) setState(state State, failure error) {
	st.mu.Lock()
	was := st.state
	st.state, st.failure = state, failure
	switch {
	case state.serves() && !was.serves():
		st.up, st.fail = context.WithCancel(context.Background())
		st.visits, st.stale, st.named = map[*role]time.Time{}, true, time.Now()
		if now := st.named; was != Starting {
			st.resources.Recovered.Store(&now)
		}
	case was.serves() && !state.serves():
		st.fail()
	}
	st.mu.Unlock()
	switch {
	case state == was:
		return
	case state != Ready:
		st.log.Error("the store is "+string(state), "error", Direct(failure, "--store "+st.Name))
	case was != Starting:
		st.log.Info("the store is ready")
	}
	if was == Starting {
		close(st.settled)
	}
	waits.Signal(st.wake)
	waits.Signal(st.maintenance)
}

// startTimeout is how long work waits for a store that is being opened.
const startTimeout = 5 * time.Second

// Use returns the context for a piece of work on the store, which stays open until done is called.
// The context ends if the store fails. The error wraps nothing, since another store's trouble must
// not look like a reason to stop the service. See also Pause.Guard.
func (st *Store) Use(ctx context.Context) (_ context.Context, done func(), err error) {
	pause := env.From(ctx).Pause
	ctx, done, err = st.use(ctx)
	if err != nil || pause == nil {
		return ctx, done, err
	}
	if err := pause.Refusal(ctx); err != nil {
		done()
		return nil, nil, err
	}
	return ctx, done, nil
}

// use is Use without the check for a pause.
func (st *Store) use(ctx context.Context) (_ context.Context, done func(), _ error) {
	select {
	case <-st.settled:
	default:
		waits.SleepOrWake(ctx, startTimeout, st.settled)
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.closing {
		return nil, nil, fmt.Errorf("the store %s is closing", st.Name)
	} else if !st.state.serves() {
		return nil, nil, fmt.Errorf("the store %s is unavailable: %v", st.Name, st.failure)
	}
	st.users.Add(1)
	e := env.From(ctx)
	e.Store, e.Shared, e.Observer = st, st.resources, st.Observer()
	e.Pause = nil // so that a handler can use any store
	ctx, cancel := context.WithCancel(env.With(ctx, e))
	stop := context.AfterFunc(st.up, cancel)
	return ctx, func() { stop(); cancel(); st.users.Done() }, nil
}

// storeOf returns the store of a context from Use, or nil.
func storeOf(ctx context.Context) *Store {
	st, _ := env.From(ctx).Store.(*Store)
	return st
}

// HasMetFullDisk is the method of the store's fault.Judge.
func (st *Store) HasMetFullDisk(since time.Time) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	wasReady := !st.named.IsZero()
	return wasReady && st.Handle.Store.Judge.HasMetFullDisk(since)
}

// Logger returns a logger that names the store.
func (st *Store) Logger() *slog.Logger { return st.log }

// Observer returns the observer for the store's measurements.
func (st *Store) Observer() metrics.Observer { return storeObserver{&st.Monitored, st} }

// Cached returns the store's value for a key, which build creates on first use.
func (st *Store) Cached[T any](key any, build func() T) T {
	once, ok := st.values.Load(key)
	if !ok {
		once, _ = st.values.LoadOrStore(key, sync.OnceValue(build))
	}
	return once.(func() T)()
}

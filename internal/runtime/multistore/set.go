// Package multistore runs the stores of a service that has several; see package stores.
//
// A relay, a job runner and an inbox poll their database, which is too costly for hundreds of idle
// stores. Each is therefore a [Role], which runs on a store only while that has work for it. A
// store wakes on an enqueue in this process, on a notification, or when a poller finds work in it.
// It becomes idle when the poller has found none for a while. An idle store gets a visit every few
// minutes, and at each tick of a schedule, for the upkeep that a running role would have done.
//
// Replicas do not coordinate any of this. Those that are awake on a store share it through its
// leases, as they share a single store.
//
// A process keeps a sixteenth of its connections for renewing leases, and gives other work on one
// of several servers at most three quarters. A free handler goes to the waiting store that has the
// fewest, and a store with a backlog leaves a few free. Stores whose deliveries take over 2.5 s get
// three quarters of a consumer's handlers together. Retries for a failed store slow down if they
// would take over half the handlers.
package multistore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/internal/runtime/workshare"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

const (
	// callTimeout limits one call of List or Open, and one check of a store.
	callTimeout = 15 * time.Second
	// minListInterval keeps unknown names from overloading List.
	minListInterval = time.Second
	// maxVisits is the number of stores that are checked, visited or measured at a time.
	maxVisits = 4
)

// Config configures a Set.
type Config struct {
	stores.Config // with defaults
	Logger        *slog.Logger
	// Check returns an error if a store's handlers do not suit the service.
	Check func(*Handle) error
	// Measure returns a function that sets all gauges of a store, or nil.
	Measure func(context.Context, *Store) func(context.Context) error
	// Forward sends the wake-ups of idle stores to other processes.
	Forward bool
	// DirectConnection has the same meaning as in outbox.Config.
	DirectConnection bool
	// JobWorkers is the most jobs that one store can run at a time.
	JobWorkers int
}

// Set is the stores of one process. It is safe for concurrent use.
type Set struct {
	config        Config
	budget        *connbudget.Budget
	awake, visits slots
	transactions  *workshare.Workers
	jobs          *workshare.Workers
	publisher     workshare.Publisher
	gauges        gauges
	unlisted      unlisted
	known         knownStores
	sharing       waits.Mutex   // held by ShareNames
	hasCopy       *Store        // see ShareNames
	namesShared   chan struct{} // closed once ShareNames has reached a store
	lookupFailed  moment        // of ForRequest
	lookupLogged  moment
	running       sync.WaitGroup
	relist        chan struct{}
	started       time.Time // when Start read the list

	mu      sync.RWMutex
	stores  map[string]*Store
	sorted  []*Store // by name, without retired and suspended ones
	pollers map[string]*poller
	roles   []*role
	routers []*Router
	listErr error
	listed  chan struct{} // closed when the next call of List has been applied
	loaded  bool          // a list has been applied
}

// New returns a set that has no stores before Start.
func New(c Config) *Set {
	c.JobWorkers = min(c.JobWorkers, c.Workers)
	budget := connbudget.NewBudget(c.Connections)
	budget.AllowForJobs(c.JobWorkers)
	budget.LeaveRoom()
	jobs := workshare.NewWorkers(c.Workers)
	jobs.Crowded = budget.Crowded // or long jobs in many stores would stop all other work
	return &Set{
		config: c, budget: budget,
		awake: slots{limit: c.Connections / 2}, visits: slots{limit: maxVisits},
		transactions: workshare.NewWorkers(c.Connections / 2), jobs: jobs,
		gauges: gauges{series: map[string]*series{}, named: map[string]bool{}},
		relist: make(chan struct{}, 1), namesShared: make(chan struct{}),
		stores: map[string]*Store{}, pollers: map[string]*poller{}, listed: make(chan struct{}),
	}
}

// Start reads the list, and keeps its stores open until stop is called. Stop waits for their work.
// Start briefly waits for the first store to be ready. After an error it can be called again.
// The observer receives the stores' measurements, with their gauges combined.
func (s *Set) Start(ctx context.Context, o metrics.Observer) (stop func(), err error) {
	s.gauges.observer = o
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop = func() { cancel(); s.running.Wait() }
	if err := s.refresh(ctx, lasting); err != nil {
		stop()
		return nil, err
	}
	s.started = time.Now()
	s.running.Go(func() { s.followList(lasting) })
	s.running.Go(func() { s.report(lasting) })
	s.running.Go(func() { s.copyNames(lasting) })
	starting := func(st *Store) bool { return st.State() == Starting }
	for end := s.started.Add(startTimeout); time.Now().Before(end) && !s.Usable() &&
		slices.ContainsFunc(s.All(), starting) && waits.Sleep(ctx, 10*time.Millisecond); {
	}
	return stop, nil
}

func (s *Set) followList(ctx context.Context) {
	pause := min(minListInterval, s.config.ListInterval)
	for waits.Sleep(ctx, pause) && waits.SleepOrWake(ctx, s.config.ListInterval-pause, s.relist) {
		failing := s.listFailure() != nil
		if err := s.refresh(ctx, ctx); err != nil && !failing && ctx.Err() == nil {
			s.config.Logger.ErrorContext(ctx, "keeping the previous list of stores", "error", err)
		}
	}
}

func (s *Set) listFailure() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.listErr
}

// refresh applies the list. New stores run until lasting ends.
func (s *Set) refresh(ctx, lasting context.Context) error {
	s.mu.Lock()
	listed := s.listed
	s.listed = make(chan struct{})
	s.mu.Unlock()
	defer close(listed)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, err := List(ctx, s.config.Config)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listErr = err; err != nil {
		return err
	}
	if s.known.applyList(all) {
		s.recopyNames()
	}
	previous := s.stores
	s.stores, s.sorted = map[string]*Store{}, nil
	for _, l := range all {
		st := previous[l.Name]
		if st != nil && st.Location == l {
			delete(previous, l.Name)
		} else {
			st = s.add(lasting, l)
		}
		s.stores[l.Name] = st
		if !l.Retired && l.SuspendedUntil.IsZero() {
			s.sorted = append(s.sorted, st)
		}
	}
	for st := range maps.Values(previous) {
		st.remove()
	}
	s.loaded = true
	return nil
}

func (s *Set) add(lasting context.Context, l stores.Location) *Store {
	ctx, cancel := context.WithCancel(lasting)
	st := newStore(s, l, cancel)
	switch {
	case l.Retired:
	case !l.SuspendedUntil.IsZero():
		st.state, st.failure = Suspended, suspension(l)
		close(st.settled)
	default:
		if s.loaded {
			st.log.InfoContext(ctx, "opening a store")
		}
		s.running.Go(func() {
			if st.run(ctx); lasting.Err() == nil { // an operator waits for this before copying it
				st.log.InfoContext(ctx, "closed a store")
			}
		})
	}
	return st
}

// All returns the listed stores that are neither retired nor suspended.
func (s *Set) All() []*Store {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.sorted
}

func (s *Set) isListed(name string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.stores[name] != nil
}

var (
	// ErrUnknown is wrapped by the error for a name that is not in the list.
	ErrUnknown = errors.New("no store has the name")
	// ErrRetired is the error for a store that the list marks as retired.
	ErrRetired = errors.New("the store is retired")
	// ErrNoneReady is returned by Home.
	ErrNoneReady = errors.New("no store is available")

	errInvalidName = fmt.Errorf("%w, which is not a valid one", ErrUnknown)
)

// Find returns a store. If the name is unknown, it has the list read again, and waits for that if
// wait is true. It returns a retired store together with ErrRetired.
func (s *Set) Find(ctx context.Context, name string, wait bool) (*Store, error) {
	s.mu.RLock()
	st, listed := s.stores[name], s.listed
	s.mu.RUnlock()
	switch {
	case st != nil && st.Retired:
		return st, ErrRetired
	case st != nil:
		return st, nil
	case !validName.MatchString(name): // it may be anyone's text
		return nil, errInvalidName
	}
	if waits.Signal(s.relist); !wait {
		return nil, fmt.Errorf("%w %s; add it to the list of stores, or list it as retired",
			ErrUnknown, name)
	}
	select {
	case <-listed:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	st, err := s.Find(ctx, name, false)
	if failure := s.listFailure(); errors.Is(err, ErrUnknown) && failure != nil {
		return nil, failure // the store may exist
	}
	return st, err
}

// Home returns the first store that is ready. It keeps the records that concern the whole service,
// such as the reports of processes.
func (s *Set) Home() (*Store, error) {
	for _, st := range s.All() {
		if st.State() == Ready {
			return st, nil
		}
	}
	return nil, ErrNoneReady
}

// Usable reports whether any store takes work, or the list is empty.
func (s *Set) Usable() bool {
	s.mu.RLock()
	all, loaded := s.sorted, s.loaded
	s.mu.RUnlock()
	return loaded && len(all) == 0 ||
		slices.ContainsFunc(all, func(st *Store) bool { return st.State().serves() })
}

// short reports whether idle stores should make way for others at once.
func (s *Set) short() bool { return s.awake.full() || s.budget.Short() }

// pollInterval grows with the number of stores, which bounds the cost of idle ones.
func (s *Set) pollInterval() time.Duration {
	return max(s.config.PollInterval, time.Duration(len(s.All()))*20*time.Millisecond)
}

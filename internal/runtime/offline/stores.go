// Package offline opens a service's stores for the commands and the console. Unlike a running
// service, they keep a store open only while they use it.
package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

const (
	// OpenTimeout is how long a store may take to connect and give its name, by default.
	OpenTimeout = 10 * time.Second
	// listTimeout limits stores.Config.List.
	listTimeout = 30 * time.Second
	// maxParallel is the most stores that are visited at a time.
	maxParallel = 8
)

// Stores is the stores of a service. It is safe for concurrent use.
type Stores struct {
	// OpenTimeout may be changed before the first use.
	OpenTimeout time.Duration

	config stores.Config
	budget *connbudget.Budget
}

// New returns an error if the configuration is invalid.
func New(c stores.Config) (*Stores, error) {
	c, err := multistore.WithDefaults(c)
	budget := connbudget.NewBudget(c.Connections)
	return &Stores{OpenTimeout: OpenTimeout, config: c, budget: budget}, err
}

// List returns the stores that are not retired, sorted by name.
func (f *Stores) List(ctx context.Context) ([]stores.Location, error) {
	active, _, err := f.ListAll(ctx)
	return active, err
}

// ListAll is List, and also returns the names of the retired stores.
func (f *Stores) ListAll(
	ctx context.Context,
) (active []stores.Location, retired []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, err := multistore.List(ctx, f.config)
	for _, l := range all {
		if l.Retired {
			retired = append(retired, l.Name)
		} else {
			active = append(active, l)
		}
	}
	return active, retired, err
}

// Store is an open store whose database has its name, or none yet.
type Store struct {
	*multistore.Handle
	Identity eventstore.Identity
}

// errSilent is wrapped by the error of a store that does not answer in time.
var errSilent = errors.New("no answer")

// Open connects to a store. Its error wraps outbox.ErrMigrationMissing if the store lacks its
// tables, and outbox.ErrUnusable if the service would refuse it, as for another name or service.
func (f *Stores) Open(ctx context.Context, l stores.Location) (*Store, error) {
	return f.OpenAs(ctx, l, l.Name)
}

// OpenAs is like Open for a database that has the given name, instead of the listed one.
func (f *Stores) OpenAs(ctx context.Context, l stores.Location, name string) (*Store, error) {
	return f.open(ctx, l, name, false)
}

func (f *Stores) open(
	ctx context.Context, l stores.Location, name string, migrating bool,
) (*Store, error) {
	limited, cancel := context.WithTimeout(ctx, f.OpenTimeout)
	defer cancel()
	h, err := multistore.Open(limited, f.config, f.budget, l)
	if err != nil {
		return nil, err
	}
	h.Name = name
	st := &Store{Handle: h}
	if err = st.check(limited, migrating); err == nil {
		return st, nil
	}
	if limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w within %s", errSilent, f.OpenTimeout)
	}
	st.Close()
	return nil, err
}

func isUnmigrated(err error) bool { return errors.Is(err, outbox.ErrMigrationMissing) }

// lacksVersionTable reports whether PostgreSQL has complained about outbox_schema. The server names
// a missing table only in its message.
func lacksVersionTable(err error) bool {
	var fromServer interface {
		error
		SQLState() string
	}
	return errors.As(err, &fromServer) && strings.Contains(fromServer.Error(), "outbox_schema")
}

func (st *Store) check(ctx context.Context, migrating bool) error {
	err := st.CheckSchema(ctx)
	// Unless the schema has outbox_schema, its pool could read another store's name and service.
	if err == nil || isUnmigrated(err) && !lacksVersionTable(err) {
		err = cmp.Or(st.identify(ctx, migrating), err)
	}
	if migrating && isUnmigrated(err) {
		return nil
	}
	return err
}

// identify reads the store's name, and returns any refusal of its database. It leaves other faults,
// such as a read-only role or old tables, to the caller.
func (st *Store) identify(ctx context.Context, migrating bool) (err error) {
	if st.Identity, err = st.Identify(ctx, false); err != nil && st.Identity.Name != "" {
		return err
	}
	_, fault := st.Store.Inspect(ctx, eventstore.InspectParams{})
	switch {
	case err != nil && isUnmigrated(fault):
		// The database answers, so a second failure is not just a lost connection.
		st.Identity, err = st.Identify(ctx, false)
		if err != nil && st.Identity.Name == "" && ctx.Err() == nil {
			return fault
		}
		return err
	case isUnmigrated(fault), !errors.Is(fault, outbox.ErrUnusable):
		return err
	case !migrating && operation.MayReadDespite(st.Store, fault):
		return err
	case migrating && st.Identity.Name != "" && !errors.Is(fault, eventstore.ErrImitation):
		return nil // a migration may rename the service, and a rollback finds newer tables
	}
	return fault
}

// Close closes the store. It waits only briefly, since a driver may wait for a silent server.
func (st *Store) Close() {
	closed := make(chan struct{})
	go func() { st.Handle.Close(); close(closed) }()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}

// parallel leaves each store a few connections of the budget.
func (f *Stores) parallel() int { return min(maxParallel, f.config.Connections/4) }

// Each opens the stores, a few at a time, and calls visit with each one's index and the result of
// Open. It closes a store when visit returns. Even if ctx ends, it calls visit for every store.
func (f *Stores) Each(ctx context.Context, all []stores.Location, visit func(int, *Store, error)) {
	f.each(ctx, all, false, visit)
}

// EachToMigrate is like Each, but also opens stores that lack their tables, and named stores whose
// refusal a migration may resolve. Until it is migrated, a schema may show another store's tables.
func (f *Stores) EachToMigrate(
	ctx context.Context, all []stores.Location, visit func(int, *Store, error),
) {
	f.each(ctx, all, true, visit)
}

func (f *Stores) each(
	ctx context.Context, all []stores.Location, migrating bool, visit func(int, *Store, error),
) {
	var running sync.WaitGroup
	slots := make(chan struct{}, f.parallel())
	silent := silence{counts: map[string]int{}, limit: f.parallel()}
	for i, l := range all {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			if err := errors.Join(ctx.Err(), silent.check(l)); err != nil {
				visit(i, nil, err)
				return
			}
			st, err := f.open(ctx, l, l.Name, migrating)
			if silent.note(l, err); err == nil {
				defer st.Close()
			}
			visit(i, st, err)
		})
	}
	running.Wait()
}

// silence finds the databases that have never answered, so that each of their schemas does not
// cost another timeout.
type silence struct {
	limit int

	mu     sync.Mutex
	counts map[string]int // timeouts by URL, or -1 after any other result
}

func (s *silence) note(l stores.Location, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.Is(err, errSilent) {
		s.counts[l.URL] = -1
	} else if s.counts[l.URL] >= 0 {
		s.counts[l.URL]++
	}
}

func (s *silence) check(l stores.Location) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.URL != "" && s.counts[l.URL] >= s.limit {
		return fmt.Errorf("%w from its database, so it was not tried", errSilent)
	}
	return nil
}

// StateOf returns the state of a store that has failed with err.
func StateOf(err error) string { return string(multistore.StateOf(err)) }

// IsSuspended reports whether a store was not opened because the list suspends it.
func IsSuspended(err error) bool { return multistore.StateOf(err) == multistore.Suspended }

// Names returns the names of stores.
func Names(all []stores.Location) (names []string) {
	for _, l := range all {
		names = append(names, l.Name)
	}
	return names
}

// Connections returns stores.Config.Connections, or its default.
func (f *Stores) Connections() int { return f.config.Connections }

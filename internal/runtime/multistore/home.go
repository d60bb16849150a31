package multistore

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

var _ eventstore.ProcessStore = (*Set)(nil)

// maxHomes is the number of stores in which a process tries to save a report.
const maxHomes = 3

// homes returns the first stores that are ready.
func (s *Set) homes() (ready []*Store, _ error) {
	all := s.All()
	for _, st := range all {
		if len(ready) < maxHomes && st.State() == Ready {
			ready = append(ready, st)
		}
	}
	if len(ready) == 0 && len(all) > 0 {
		return nil, ErrNoneReady
	}
	return ready, nil
}

// SaveProcess implements eventstore.ProcessStore on the first ready store that accepts the write,
// so that one tenant's fault cannot silence the process.
func (s *Set) SaveProcess(ctx context.Context, p eventstore.Process) error {
	homes, err := s.homes()
	for i, st := range homes {
		err = st.withReports(ctx, i < len(homes)-1,
			func(ctx context.Context, store *parts.Store) error {
				return store.Processes.SaveProcess(ctx, p)
			})
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

// ListProcesses implements eventstore.ProcessStore on the home store, for the deletion of old
// reports.
func (s *Set) ListProcesses(ctx context.Context) (all []eventstore.Process, _ error) {
	homes, err := s.homes()
	if len(homes) == 0 {
		return nil, err
	}
	err = homes[0].withReports(ctx, false,
		func(ctx context.Context, store *parts.Store) (err error) {
			all, err = store.Processes.ListProcesses(ctx)
			return err
		})
	return all, err
}

// ShareNames exchanges the names of known stores with other processes through the home store. The
// next store gets a copy at once, in case the home leaves the list, and the others get theirs from
// copyNames.
func (s *Set) ShareNames(ctx context.Context) (err error) {
	s.sharing.Lock()
	defer s.sharing.Unlock()
	all := s.All()
	isStarting := func(st *Store) bool { return st.State() == Starting }
	if slices.ContainsFunc(all[:min(2, len(all))], isStarting) { // those have the latest rows
		return nil
	}
	homes, _ := s.homes() // the stores report their own failures
	for i, st := range homes[:min(2, len(homes))] {
		if i > 0 && st == s.hasCopy {
			break
		}
		err = st.withReports(ctx, i == 0,
			func(ctx context.Context, store *parts.Store) error {
				wrote, err := s.known.exchange(ctx, store, i == 0)
				if i > 0 && err == nil {
					s.hasCopy = st
				} else if wrote || err != nil {
					s.hasCopy = nil
				}
				return err
			})
		if !s.hasSharedNames() && (err == nil || !isPassing(err)) {
			close(s.namesShared)
		}
	}
	return err
}

func (s *Set) hasSharedNames() bool {
	select {
	case <-s.namesShared:
		return true
	default:
		return false
	}
}

// mayBeKnown reports whether an unlisted name may be that of a store which has left the list. Just
// after a start, it first reads the names that earlier processes have recorded.
func (s *Set) mayBeKnown(ctx context.Context, name string) bool {
	all := s.All()
	if len(all) == 0 || s.hasSharedNames() || !validName.MatchString(name) {
		return s.known.has(name)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, st := range all[:min(2, len(all))] {
		waits.SleepOrWake(ctx, callTimeout, st.settled)
	}
	_ = s.ShareNames(ctx) // the service's own calls report a failure
	return !s.hasSharedNames() || s.known.has(name)
}

// copyNames exchanges the names of known stores with every store until ctx ends. It does so during
// the regular visits, for which an idle store opens a connection anyway. It starts after the home
// has been read, since another store's row may be out of date.
func (s *Set) copyNames(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-s.namesShared:
	}
	s.Perform(ctx, Role{Visit: func(ctx context.Context, st *Store) (time.Time, error) {
		ctx, cancel := context.WithTimeout(ctx, peekTimeout)
		defer cancel()
		// The next visit repeats a failed exchange. ShareNames reports a lack of rights, for which
		// early retries in every store would only add load.
		_ = st.withReports(ctx, false,
			func(ctx context.Context, store *parts.Store) error {
				_, err := s.known.exchange(ctx, store, false)
				return err
			})
		return time.Time{}, nil
	}, copiesNames: true})
}

// recopyNames brings forward the visits of copyNames, so that no store's row brings back a retired
// name after a restart. The caller holds s.mu.
func (s *Set) recopyNames() {
	i := slices.IndexFunc(s.roles, func(d *role) bool { return d.copiesNames })
	if i < 0 {
		return
	}
	for _, st := range s.sorted {
		st.mu.Lock()
		st.visits[s.roles[i]] = time.Now()
		st.mu.Unlock()
		waits.Signal(st.maintenance)
	}
}

// withReports calls f, unless the store keeps no reports. If another store follows, f gets only
// half of the time that ctx has left.
func (st *Store) withReports(
	ctx context.Context, anotherFollows bool, f func(context.Context, *parts.Store) error,
) error {
	if deadline, ok := ctx.Deadline(); ok && anotherFollows {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	ctx, done, err := st.Use(ctx)
	if err != nil {
		return err
	}
	defer done()
	if store := st.Handle.Store; store.Processes != nil {
		err = f(ctx, store)
	}
	if refusesWrites(err) {
		st.Fail(err)
	}
	return err
}

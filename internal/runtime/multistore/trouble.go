package multistore

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// maxReported limits the stores that a process's report names.
	maxReported = 300
	// stallMemory covers the longest pause between the retries of a refused message.
	stallMemory = 30 * time.Second
)

// moment records when something last happened. It is safe for concurrent use.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) mark() {
	now := time.Now()
	m.at.Store(&now)
}

func (m *moment) within(d time.Duration) bool {
	at := m.at.Load()
	return at != nil && time.Since(*at) < d
}

// trouble returns the reason why the store needs an operator, or "".
func (st *Store) trouble() survey.Trouble {
	switch state := st.State(); {
	case state == Suspended && !st.isExcused():
		return survey.Overdue
	case state == Ready && st.stalled.within(stallMemory):
		return survey.Stalled
	case state == Ready, state == Starting, state == Suspended:
		return ""
	case refusesWrites(st.Failure()):
		return survey.ReadOnly
	default:
		return survey.Trouble(state)
	}
}

// isExcused reports whether the store is suspended, and the stated time has not passed.
func (st *Store) isExcused() bool { return time.Now().Before(st.SuspendedUntil) }

// entries returns the listed stores that are not retired.
func (s *Set) entries() []*Store {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(s.stores)),
		func(st *Store) bool { return st.Retired })
}

// troubles returns the stores that raise an alert.
func (s *Set) troubles() map[string]survey.Trouble {
	all := map[string]survey.Trouble{}
	for _, name := range s.known.missing() {
		all[name] = survey.Missing
	}
	for _, st := range s.entries() {
		if t := st.trouble(); t != "" {
			all[st.Name] = t
		}
	}
	return all
}

// faults says which of the troubles that concern no single store are present.
func (s *Set) faults() map[survey.Trouble]bool {
	return map[survey.Trouble]bool{
		survey.OfList:        s.listFailure() != nil,
		survey.OfMessages:    len(s.unlisted.recent(s.isListed)) > 0,
		survey.OfRequests:    s.lookupFailed.within(briefMemory),
		survey.OfConnections: s.budget.Starved(),
	}
}

// Describe returns the stores' part of the process's report.
func (s *Set) Describe() survey.StoresReport {
	r := survey.StoresReport{List: s.known.listHash(), Trouble: map[string]survey.Trouble{}}
	add := func(name string, t survey.Trouble) {
		if name != "" && r.Trouble[name] == "" && len(r.Trouble) < maxReported {
			r.Trouble[name] = t
		}
	}
	troubles, faults, unlisted := s.troubles(), s.faults(), s.unlisted.recent(s.isListed)
	for _, name := range slices.Sorted(maps.Keys(troubles)) {
		add(name, troubles[name])
	}
	for _, name := range unlisted {
		add(name, survey.Unlisted)
	}
	for _, name := range s.gauges.notPruning() {
		add(name, survey.NotPruning)
	}
	faults[survey.OfMessages] = slices.Contains(unlisted, "") // the others have been named
	for _, t := range slices.Sorted(maps.Keys(faults)) {
		if faults[t] {
			r.Faults = append(r.Faults, t)
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, router := range s.routers {
		if router.refused.within(briefMemory) {
			r.Refusing = append(r.Refusing, router.Consumer())
		}
	}
	return r
}

// report sets the gauges of the whole set until ctx ends. It also keeps handlers' transactions to
// half of the connections that the servers can spare.
func (s *Set) report(ctx context.Context) {
	withheld, n := s.transactions.Open(), 0
	for starved := false; waits.Sleep(ctx, time.Second); {
		faults, available := s.faults(), s.budget.Available()
		if faults[survey.OfConnections] && !starved {
			s.config.Logger.WarnContext(ctx, "stores are waiting for connections; raise "+
				"stores.Config.Connections or the server's limit",
				"connections", s.config.Connections, "available", available)
		}
		starved = faults[survey.OfConnections]
		lacking := (s.config.Connections - available) / 2
		withheld.Add(lacking - n)
		n = lacking
		s.gauges.reportStates(s.entries(), s.troubles(), faults)
	}
}

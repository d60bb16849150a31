package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/offline"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
)

// serverLimits collects the limits on connections of the stores' servers, for verify.
type serverLimits struct {
	mu       sync.Mutex
	byServer map[string][]storeLimits
}

type storeLimits struct {
	store  string
	limits connbudget.Limits
	err    error
}

// read asks a store's server. It may be called concurrently.
func (s *serverLimits) read(ctx context.Context, st *offline.Store) {
	server := st.Pools.Server
	if server == "" {
		return
	}
	limits, err := st.Pools.Limits(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byServer[server] = append(s.byServer[server], storeLimits{st.Name, limits, err})
}

// report warns of the servers that cannot give each process its budget. It assumes at least two
// processes, as during a rolling deploy.
func (s *serverLimits) report(v *verification, budget int) {
	if len(s.byServer) == 0 { // SQLite has no server
		return
	}
	service := survey.Survey{Processes: v.allStores.Processes()}
	processes := max(2, len(service.Live()))
	var warnings []string
	for _, all := range s.byServer {
		slices.SortFunc(all,
			func(a, b storeLimits) int { return strings.Compare(a.store, b.store) })
		first := all[0]
		all = slices.DeleteFunc(all, func(l storeLimits) bool { return l.err != nil })
		if len(all) == 0 {
			warnings = append(warnings, fmt.Sprintf("the limit of the server of store %s was not "+
				"checked: %v", first.store, first.err))
			continue
		}
		setting, allowed := tightestLimit(all)
		if share := connbudget.Usable(allowed) / processes; share < budget {
			warnings = append(warnings, fmt.Sprintf("each of %d processes may want %d, but "+
				"%s on the server of store %s leaves %d for each, so busy stores "+
				"may wait; raise %[3]s, or lower stores.Config.Connections",
				processes, budget, setting, first.store, share))
		}
	}
	slices.Sort(warnings)
	v.warn("connections", warnings...)
	if len(warnings) == 0 {
		v.report("connections")
	}
}

// tightestLimit returns the setting that allows a server's stores the fewest connections together,
// and that number. The limits of different roles or databases add up.
func tightestLimit(all []storeLimits) (setting string, allowed int) {
	settings := []string{
		connbudget.OfServer:   "max_connections",
		connbudget.OfRole:     "the connection limit of the roles",
		connbudget.OfDatabase: "the connection limit of the databases",
	}
	for scope, name := range settings {
		sum, counted := 0, map[string]bool{}
		for _, l := range all {
			if limit := l.limits[scope]; !counted[limit.Holder] {
				counted[limit.Holder] = true
				sum += limit.Allowed
			}
		}
		if setting == "" || sum < allowed {
			setting, allowed = name, sum
		}
	}
	return setting, allowed
}

package offline

import (
	"context"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// Missing returns the stores that the service has used, but that are neither listed nor retired. It
// reads the names that processes last recorded, so it also works while no process is running.
func (f *Stores) Missing(ctx context.Context, listed []stores.Location, retired []string) []string {
	ctx, cancel := context.WithTimeout(ctx, f.OpenTimeout)
	defer cancel()
	var mu sync.Mutex
	var newest multistore.NameList
	homes := likelyHomesFirst(listed)[:min(len(listed), homeCandidates)]
	f.Each(ctx, homes, func(_ int, st *Store, err error) {
		if err != nil {
			return // the command reports the store's failure
		}
		known, _ := multistore.ReadNames(ctx, st.Store) // a role need not have the right to read it
		mu.Lock()
		defer mu.Unlock()
		if known.Names != nil && (newest.Names == nil || known.Age < newest.Age) {
			newest = known
		}
	})
	accounted := slices.Concat(Names(listed), retired)
	return slices.DeleteFunc(newest.Names,
		func(name string) bool { return slices.Contains(accounted, name) })
}

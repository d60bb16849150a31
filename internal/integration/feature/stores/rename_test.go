//go:build servers

package stores_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestStoreIsRenamedOnlyIfNoWorkWouldRepeat(t *testing.T) {
	onEach(t, func(w *world) {
		const rename = "store rename --store b --from a --write --reason test"
		l := w.add("a")[0]
		store := w.outside(l)
		expect := func(want eventstore.Identity) {
			w.Helper()
			got, err := parts.Of(store).Named.Identify(w.Context(),
				eventstore.IdentifyParams{})
			if err != nil || got != want {
				w.Errorf("got %+v and error %v, want %+v", got, err, want)
			}
		}
		w.command(0, "migrate")
		w.execIn(l, "UPDATE outbox_schema SET version = 1 WHERE feature = 'store'")
		w.command(0, "store scope-ids --store a")
		expect(eventstore.Identity{Name: "a"})
		w.command(0, "store scope-ids --store a --write --reason test")
		expect(eventstore.Identity{Name: "a", Scoped: true})

		l.Name, l.URL = "b", l.URL+map[string]string{
			"pgx": "&application_name=b", "mysql": "&timeout=9m", "sqlite": "&_time_format=sqlite",
		}[w.driver]
		w.relist(l)
		w.command(2, rename).has(`not a copy`)
		w.relist(stores.Location{Name: "a", Retired: true})
		w.must(w.job(w.Context(), store, 1))
		w.command(2, rename).has(`--keep-work`)
		w.command(0, rename+" --keep-work")
		expect(eventstore.Identity{Name: "b", Scoped: true})
		w.must(w.event(w.Context(), store, uuid.New()))
		w.command(2, "store scope-ids --store b").has(`pending events`)
	}, "schemas", "database/sql", "mysql", "sqlite")
}

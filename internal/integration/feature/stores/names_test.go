//go:build servers

package stores_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestDerivedIDsOfDifferentStoresDoNotCollide(t *testing.T) {
	onEach(t, func(w *world) {
		invoice, derived := uuid.New(), outbox.WithID(outbox.DerivedID("shop", "invoice", "1"))
		last := uuid.New()
		for _, l := range w.add("a", "b", "c") {
			store := w.outside(l)
			w.must(w.event(w.Context(), store, invoice, derived))
			w.must(w.event(w.Context(), store, invoice, derived))
			w.must(w.event(w.Context(), store, invoice))
		}
		r := w.start(toStore("a"))
		eventually.True(w, "two events of each store",
			func() bool { return w.count("a event", invoice) >= 6 })
		r.enqueue("a", last)
		w.await("a event", last)
		if got := w.count("a event", invoice); got != 6 {
			w.Errorf("the consumer applied %d events, want 6", got)
		}
	})
}

type publisherFunc func(*outbox.Message)

func (f publisherFunc) Publish(_ context.Context, m *outbox.Message) error { f(m); return nil }

func TestNamingAStoreKeepsTheIDsThatItHasPublished(t *testing.T) {
	onEach(t, func(w *world) {
		id := outbox.DerivedID("shop", "invoice", "1")
		publish := func(store service.Store) (sent outbox.Message) {
			w.must(w.event(w.Context(), store, uuid.New(), outbox.WithID(id),
				outbox.WithHeader("Outbox-Store", "forged")))
			relay, err := outbox.NewRelay(store,
				publisherFunc(func(m *outbox.Message) { sent = *m }), outbox.Config{})
			w.must(err)
			_, err = relay.RunOnce(w.Context())
			w.must(err)
			delete(sent.Headers, "outbox-enqueued-us") // PostgreSQL adds it
			return sent
		}
		all := w.add("old", "new")
		old, fresh := w.outside(all[0]), w.outside(all[1])
		if m := publish(old); m.ID != id || m.Headers[eventstore.HeaderStore] != "" {
			w.Errorf("a store without a name published %v with %v", m.ID, m.Headers)
		}
		r := w.start()
		r.awaitStores("idle", 2)
		r.stop()
		if m := publish(old); m.ID != id || fmt.Sprint(m.Headers) != "map[outbox-store:old]" {
			w.Errorf("the existing store published %v with %v, want %v", m.ID, m.Headers, id)
		}
		identity, err := parts.Of(fresh).Named.Identify(w.Context(),
			eventstore.IdentifyParams{Name: "other"})
		w.must(err)
		if m := publish(fresh); m.ID == id || identity.EnqueuedID(m.ID) != id ||
			identity.Name != "new" {
			w.Errorf("the new store %+v published %v for %v", identity, m.ID, id)
		}
	})
}

func TestSecondNameForADatabaseIsRefused(t *testing.T) {
	onEach(t, func(w *world) {
		alias := w.add("a")[0]
		r := w.start()
		r.expectWork("a")
		alias.Name, alias.URL = "b", alias.URL+map[string]string{
			"pgx": "&application_name=b", "mysql": "&timeout=9s", "sqlite": "&_time_format=sqlite",
		}[w.driver]
		w.relist(alias)
		r.awaitStores("refused", 1)
		r.awaitGauge(metric.StoreFailing, 1, "b")
		if got := r.request("b"); got != http.StatusServiceUnavailable {
			w.Errorf("the second name got %d, want 503", got)
		}
		r.expectWork("a")
	})
}

var imitatedVersions = map[string]string{
	"CockroachDB": "CockroachDB CCL v25.2.0 (x86_64-pc-linux-gnu)",
	"YugabyteDB":  "PostgreSQL 15.12-YB-2025.1.0.0-b0 on x86_64-pc-linux-gnu",
}

func TestImitationsOfPostgreSQLAreRefused(t *testing.T) {
	onEach(t, func(w *world) {
		l := w.add("a")[0]
		l.URL += "&search_path=public,pg_catalog"
		for name, version := range imitatedVersions {
			w.exec(l.URL, "CREATE OR REPLACE FUNCTION version() RETURNS text RETURN '"+version+"'")
			_, err := parts.Of(w.outside(l)).Join(w.Context(),
				eventstore.JoinParams{Relay: uuid.New()})
			if !errors.Is(err, outbox.ErrUnusable) || !strings.Contains(err.Error(), name) {
				w.Errorf("Join on %s: %v", name, err)
			}
		}
		w.exec(l.URL, "DROP TABLE outbox_delayed") // as if its migrations had failed
		w.relist(l)
		w.start().awaitStores("refused", 1)
	}, "databases")
}

func TestMessagesFromBeforeTheNamingGoToTheUnnamedStore(t *testing.T) {
	onEach(t, func(w *world) {
		old, key := w.outside(w.add("old", "new")[0]), uuid.New()
		w.must(w.event(w.Context(), old, key))
		single := w.start(func(c *service.Config) {
			c.Stores, c.Store, c.Roles = nil, old, []string{"relay"}
		})
		w.awaitPublished(old)
		single.stop()
		w.start(func(c *service.Config) { c.Stores.Unnamed = "old" })
		w.await("old event", key)
	}, "sqlite")
}

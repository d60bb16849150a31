//go:build servers

package stores_test

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// The two releases share only the last store in their lists. The new one has long been idle there.
// Webhooks need real sockets; package simulate covers the local transport.
func TestAddedConsumerMissesNoWebhook(t *testing.T) {
	w := newWorld(t, onSQLite)
	all := w.add("a", "b", "c", "d", "e", "f", "shop")
	shop := w.outside(all[6])
	w.start(useWebhooks(w), withList(all[3:]...), w.withMailer)
	eventually.Equal(w, "announcements", func() int { return w.announcements(shop) }, 1)
	w.exec(all[6].URL, "UPDATE outbox_relay SET reported_at = reported_at - 300000000") // 5 min

	var keys []uuid.UUID
	old := w.start(useWebhooks(w), withList(all[0], all[1], all[2], all[6]))
	for range 30 {
		keys = append(keys, uuid.New())
		old.enqueue("shop", keys[len(keys)-1])
	}
	eventually.True(w, "an attempt at the events", func() bool {
		b, err := shop.CountBacklog(w.Context(), storage.CountBacklogParams{Limit: 99})
		return err == nil && (b.Pending == 0 || b.Topics[0].Retrying > 0)
	})
	old.stop()
	w.awaitPublished(shop)
	for _, key := range keys {
		if got := w.count("shop mail", key); got != 1 {
			w.Fatalf("the new consumer applied an event %d times", got)
		}
	}
}

func withList(all ...stores.Location) func(*service.Config) {
	return func(c *service.Config) {
		c.Stores.List = func(context.Context) ([]stores.Location, error) { return all, nil }
	}
}

// announcements counts the sets of consumers that a store records.
func (w *world) announcements(store service.Store) int {
	rows, err := parts.Of(store).Processes.ListProcesses(w.Context())
	w.must(err)
	return len(slices.DeleteFunc(rows,
		func(p eventstore.Process) bool { return !strings.HasPrefix(p.Report, `{"roster"`) }))
}

// withMailer adds a consumer.
func (w *world) withMailer(c *service.Config) {
	add := func(set *binding.Set, store service.Store, name string) {
		mailer := binding.Consumer{Name: "mailer", Handled: true}
		config, h := set.Consumers[0].Inbox.Config(), w.handlersOf(name)
		routes := map[string]inbox.Route[*sql.Tx]{
			"charge.created@1": func(ctx context.Context, _ *sql.Tx, m *outbox.Message) error {
				return h(ctx, "mail "+m.Key)
			},
		}
		mailer.Inbox = inbox.New("mailer", store.(inbox.Store[*sql.Tx]), routes).Configure(config)
		set.Consumers = append(set.Consumers, mailer)
	}
	add(&c.Handlers, w.empty, "")
	open := c.Stores.Open
	c.Stores.Open = func(ctx context.Context, db *stores.Database) (stores.Opened, error) {
		opened, err := open(ctx, db)
		if err == nil {
			add(&opened.Handlers, opened.Store, db.Name)
		}
		return opened, err
	}
}

func TestWebhookReplicaServesOnlyOnceItHasAnnouncedItsConsumersInEveryStore(t *testing.T) {
	w := newWorld(t, onSQLite)
	all := w.add("a", "b", "c")
	probes := w.start(useWebhooks(w)).Probes()
	eventually.Equal(w, "/readyz/serve", func() int {
		response := httptest.NewRecorder()
		probes.ServeHTTP(response, httptest.NewRequest("GET", "/readyz/serve", nil))
		return response.Code
	}, http.StatusOK)
	for _, l := range all {
		if w.announcements(w.outside(l)) == 0 {
			t.Errorf("the store %s has no announcement", l.Name)
		}
	}
}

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
	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// The two releases share only the last store in their lists. The new one has long been idle there.
func TestAddedConsumerMissesNoEventWithoutABroker(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*world) func(*service.Config){
		"local": useLocal, "webhook": useWebhooks,
	} {
		t.Run(name, func(t *testing.T) {
			onEach(t, func(w *world) {
				all := w.add("a", "b", "c", "d", "e", "f", "shop")
				shop := w.outside(all[6])
				w.start(connect(w), withList(all[3:]...), w.withMailer)
				w.until("an announcement", func() bool { return w.announcements(shop) == 1 })
				age := "300000000"
				if w.driver == "pgx" {
					age = "interval '5 minutes'"
				}
				w.exec(all[6].URL, "UPDATE outbox_relay SET reported_at = reported_at - "+age)

				var keys []uuid.UUID
				old := w.start(connect(w), withList(all[0], all[1], all[2], all[6]))
				for range 30 {
					keys = append(keys, uuid.New())
					old.enqueue("shop", keys[len(keys)-1])
				}
				w.until("an attempt at the events", func() bool {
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
			}, "databases", "mysql", "sqlite")
		})
	}
}

func withList(all ...stores.Location) func(*service.Config) {
	return func(c *service.Config) {
		c.Stores.List = func(context.Context) ([]stores.Location, error) { return all, nil }
	}
}

// announcements counts the sets of consumers that a store records.
func (w *world) announcements(store service.Store) int {
	rows, err := store.(storage.ProcessStore).ListProcesses(w.Context())
	w.must(err)
	return len(slices.DeleteFunc(rows,
		func(p storage.Process) bool { return !strings.HasPrefix(p.Report, `{"roster"`) }))
}

// withMailer adds a consumer.
func (w *world) withMailer(c *service.Config) {
	add := func(set *binding.Set, store service.Store, name string) {
		mailer := binding.Consumer{Entry: binding.Entry{Name: "mailer", Handled: true}}
		config, h := set.Consumers[0].Inbox.Config(), w.handlersOf(name)
		if s, ok := store.(inbox.Store[pgx.Tx]); ok {
			mailer.Inbox = newMailer(s, h).Configure(config)
		} else {
			mailer.Inbox = newMailer(store.(inbox.Store[*sql.Tx]), h).Configure(config)
		}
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

func newMailer[Tx any](store inbox.Store[Tx], h handlers) *inbox.Inbox[Tx] {
	return inbox.New("mailer", store, map[string]inbox.Route[Tx]{
		"charge.created@1": func(ctx context.Context, _ Tx, m *outbox.Message) error {
			return h(ctx, "mail "+m.Key)
		},
	})
}

func TestReplicaServesOnlyOnceItHasAnnouncedItsConsumersInEveryStore(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*world) func(*service.Config){
		"local": useLocal, "webhook": useWebhooks,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, onSQLite)
			all := w.add("a", "b", "c")
			probes := w.start(connect(w)).Probes()
			w.until("readiness", func() bool {
				response := httptest.NewRecorder()
				probes.ServeHTTP(response, httptest.NewRequest("GET", "/readyz/serve", nil))
				return response.Code == http.StatusOK
			})
			for _, l := range all {
				if w.announcements(w.outside(l)) == 0 {
					t.Errorf("the store %s has no announcement", l.Name)
				}
			}
		})
	}
}

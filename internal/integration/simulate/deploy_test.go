//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// listing gives a replica its own list of stores.
func listing(all ...*simulate.Store) simulate.Change {
	var list []stores.Location
	for _, s := range all {
		list = append(list, s.Location)
	}
	return func(c *service.Config) {
		c.Stores.List = func(context.Context) ([]stores.Location, error) { return list, nil }
	}
}

// withMailer is a release that adds a consumer, whose labels are "mail event KEY".
func withMailer(c *service.Config) {
	add := func(set *binding.Set, store *events.Store) {
		mailer := inbox.New("mailer", store, map[string]inbox.Route[*sql.Tx]{
			"charge.created@1": func(ctx context.Context, tx *sql.Tx, m *outbox.Message) error {
				return simulate.Record(ctx, tx, "mail event "+m.Key)
			},
		})
		set.AddConsumer("mailer", "", true, mailer.Configure(set.Consumers[0].Inbox.Config()))
	}
	add(&c.Handlers, nil) // handlers need no store to be declared
	opening(func(o *stores.Opened) { add(&o.Handlers, o.Store.(*events.Store)) })(c)
}

// announcements counts the sets of consumers that a store records.
func announcements(w *simulate.World, s *simulate.Store) (n int) {
	w.Helper()
	processes, err := parts.Of(s).Processes.ListProcesses(w.Context())
	w.Must(err)
	for _, p := range processes {
		if strings.HasPrefix(p.Report, `{"roster"`) {
			n++
		}
	}
	return n
}

// The two releases share only the last store in their lists. The new one has long been idle there.
func TestAddedConsumerMissesNoEventWithoutABroker(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		all := w.Add("a", "b", "c", "d", "e", "f", "shop")
		shop := all[6]
		w.Start(listing(all[3:]...), withMailer)
		simulate.Pass(5 * time.Minute)
		w.Want("announcements", announcements(w, shop), 1)

		old := w.Start(listing(all[0], all[1], all[2], shop))
		var labels []string
		for range 30 {
			// Enqueueing through the old release wakes its relay before the new release's.
			labels = append(labels, "mail "+old.Event(shop))
		}
		simulate.Pass(10 * time.Second)
		old.Stop()
		shop.Await(labels...)
	})
}

func TestReplicaServesOnlyOnceItHasAnnouncedItsConsumersInEveryStore(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		all := w.Add("a", "b", "c")
		// The last store's write lock is taken for a while, which delays the announcement there.
		locked := make(chan struct{})
		go func() {
			w.Want("error", all[2].Transact(w.Context(), func(*sql.Tx) error {
				close(locked)
				return simulate.Sleep(w.Context(), 500*time.Millisecond)
			}), nil)
		}()
		<-locked
		probes := w.Start().Probes()
		eventually.Equal(w, "/readyz/serve", func() int {
			response := httptest.NewRecorder()
			probes.ServeHTTP(response, httptest.NewRequest("GET", "/readyz/serve", nil))
			return response.Code
		}, http.StatusOK)
		for _, s := range all {
			w.Want("announcements in "+s.Location.Name, announcements(w, s), 1)
		}
	})
}

func TestRollingDeployAppliesEachEventAndJobOnce(t *testing.T) {
	onEachTransport(t, func(w *simulate.World) {
		store := w.Single()
		w.Before = func(ctx context.Context, _, label string) error {
			if strings.HasPrefix(label, "job") { // so that each replica stops with a running job
				return simulate.Sleep(ctx, 5*time.Second)
			}
			return nil
		}
		var labels []string
		work := func() {
			for range 3 {
				labels = append(labels, store.Event(), store.Job(int64(len(labels))))
				simulate.Pass(time.Second)
			}
		}
		for _, old := range []*simulate.Replica{w.Start(), w.Start()} {
			work()
			w.Start()
			work()
			old.Stop()
		}
		store.Await(labels...)
		simulate.Pass(15 * time.Second)
		w.Want("effects", store.Int("SELECT count(*) FROM effect"), len(labels))
		w.Status().Lacks("attention")
	})
}

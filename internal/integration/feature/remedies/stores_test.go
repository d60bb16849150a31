//go:build servers

package remedies

import (
	"context"
	"database/sql"
	"net/http"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

var storeCauses = causes{
	survey.StoreNotReady: {inStores(func(s *scene) {
		listedAs(func(l *stores.Location) { l.URL = s.Create("empty").Location.URL })(s)
	})},
	survey.StoreDown: {inStores(func(s *scene) {
		listedAs(func(l *stores.Location) { l.URL = "file:" + s.TempDir() + "/absent/db" })(s)
	})},
	survey.StoreReadOnly: {
		inStores(listedAs(func(l *stores.Location) { l.URL += "&_pragma=query_only(1)" })),
	},
	survey.StoreOverdue: {inStores(listedAs(func(l *stores.Location) {
		l.URL, l.SuspendedUntil = "", time.Now().Add(time.Second)
	}))},
	survey.StoreMissing: {inStores(func(s *scene) {
		s.start()
		simulate.Pass(time.Minute)
		s.Unlist("b")
		simulate.Pass(time.Minute)
		s.enqueueEvents("a")
		s.fix = func() { s.List(s.store.Location) }
	})},
	survey.StoreStalled: {inStores(stallStore)},

	survey.StoreUnlisted:   {inStores(routedTo("new"))},
	survey.RefusedMessages: {inStores(routedTo("new"))},
	survey.StoreUnknown:    {inStores(routedTo(""))},
	survey.StoreListFails: {inStores(func(s *scene) {
		failsAt := time.Now().Add(5 * time.Second)
		s.start(func(c *service.Config) {
			list := c.Stores.List
			c.Stores.List = func(ctx context.Context) ([]stores.Location, error) {
				if time.Now().After(failsAt) && !s.isFixed() {
					return nil, errRates
				}
				return list(ctx)
			}
		})
	})},
	survey.StoreLookupFails: {inStores(func(s *scene) {
		s.start(func(c *service.Config) {
			c.Stores.ForRequest = func(*http.Request) (string, error) { return "", errRefused }
		})
		simulate.Pass(5 * time.Second)
		s.Want("the response", s.replica.Request("b"), http.StatusServiceUnavailable)
	})},
	survey.ConnectionsLacking: {inStores(exhaustConnections)},
}

// inStores returns a cause in a service with a broker and the stores a and b. The processes report
// to a, and the scene's work is in b.
func inStores(provoke func(*scene)) cause {
	return simulated(func(s *scene) {
		s.UseKafka()
		s.store = s.Add("a", "b")[1]
		s.run("migrate")
		provoke(s)
	})
}

// listedAs has the replica list the store b differently than the commands do.
func listedAs(change func(*stores.Location)) func(*scene) {
	return func(s *scene) {
		wrong := s.store.Location
		change(&wrong)
		s.enqueueEvents("a")
		s.start(func(c *service.Config) {
			list := c.Stores.List
			c.Stores.List = func(ctx context.Context) ([]stores.Location, error) {
				all, err := list(ctx)
				if !s.isFixed() {
					all[slices.Index(all, s.store.Location)] = wrong
				}
				return all, err
			}
		})
	}
}

// routedTo has the messages ask for a store that does not exist, instead of b.
func routedTo(name string) func(*scene) {
	return func(s *scene) {
		s.enqueueEvents("a")
		s.start(func(c *service.Config) {
			c.Stores.ForMessage = func(context.Context, *outbox.Message) (string, error) {
				if s.isFixed() {
					return "b", nil
				}
				return name, nil
			}
		})
	}
}

// stallStore has more handlers hang in the store b than a stalled store may keep. They belong to
// events of a type that the consumer ignores, and so have no effects.
func stallStore(s *scene) {
	for range 20 {
		s.store.Event()
	}
	s.store.Exec("UPDATE outbox SET type = 'charge.captured'")
	s.enqueueEvents("a")

	s.start(func(c *service.Config) {
		open := c.Stores.Open
		c.Stores.Open = func(ctx context.Context, db *stores.Database) (stores.Opened, error) {
			opened, err := open(ctx, db)
			if err == nil {
				delayConsumer(&opened.Handlers, s.awaitFix)
			}
			return opened, err
		}
	})
}

// exhaustConnections has the program take every connection again and again. In between, the process
// can write its report.
func exhaustConnections(s *scene) {
	pools := make(chan *sql.DB, 100)
	s.start(func(c *service.Config) {
		open := c.Stores.Open
		c.Stores.Connections = 8
		c.Stores.Open = func(ctx context.Context, db *stores.Database) (stores.Opened, error) {
			if pool, err := db.OpenDB("sqlite"); err == nil {
				pools <- pool
			}
			return open(ctx, db)
		}
	})
	simulate.Pass(5 * time.Second)
	s.enqueueEvents("a")

	for range len(pools) {
		pool := <-pools
		for range 8 {
			go func() {
				for ctx := s.Context(); ctx.Err() == nil && !s.isFixed(); {
					if conn, err := pool.Conn(ctx); err == nil {
						_ = simulate.Sleep(ctx, 5*time.Second)
						_ = conn.Close()
					}
					_ = simulate.Sleep(ctx, 10*time.Second)
				}
			}()
		}
	}
}

package multistore

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// database is a store that several replicas open.
type database struct {
	fake
	reports, polled sync.Map // the time of each
}

func (d *database) Parts() storage.Parts { return d.partsOf(d) }

func (d *database) SaveProcess(_ context.Context, p eventstore.Process) error {
	d.reports.Store(p, time.Now())
	return nil
}

func (d *database) ListProcesses(context.Context) (all []eventstore.Process, _ error) {
	for key, saved := range d.reports.Range {
		p := key.(eventstore.Process)
		p.Age = time.Since(saved.(time.Time))
		all = append(all, p)
	}
	return all, nil
}

func (d *database) poll(_ context.Context, id storage.ID, age time.Duration) (bool, error) {
	if at, ok := d.polled.Load(id); ok && time.Since(at.(time.Time)) < age-30*time.Second {
		return time.Since(at.(time.Time)) < time.Minute, nil
	}
	d.polled.Store(id, time.Now())
	d.polls.Add(1)
	return true, nil
}

// member is an inbox that wants the event named like its consumer, and ignores the rest.
type member struct {
	anyInbox
	name string
	db   *database
}

func (m member) Consumer() string                              { return m.name }
func (m member) Config() inbox.Config                          { return inbox.Config{} }
func (m member) Ignores(context.Context, *outbox.Message) bool { return true }

func (m member) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeIgnored, nil
}

func (m member) Member() any {
	described := presence.Member{Name: m.name, Events: []string{m.name}}
	if m.db != nil {
		described.Store, described.Poll = parts.Of(m.db), m.db.poll
	}
	return described
}

// deployment is the databases of a service, by name.
type deployment struct {
	*testing.T
	sync.Map
}

func (d *deployment) database(name string) *database {
	db, _ := d.LoadOrStore(name, &database{name: name})
	return db.(*database)
}

// release is a running replica.
type release struct {
	roster *presence.Roster
	router *Router
	ready  chan struct{}
	stop   func()
}

// start runs a replica with the stores in list.
func (d *deployment) start(list string, consumers ...string) release {
	c, _ := WithDefaults(stores.Config{
		List: func(context.Context) (all []stores.Location, _ error) {
			for name := range strings.FieldsSeq(list) {
				all = append(all, stores.Location{Name: name})
			}
			return all, nil
		},
		Open: func(_ context.Context, l *stores.Database) (stores.Opened, error) {
			db, handlers := d.database(l.Name), binding.Set{Service: "s"}
			for _, name := range consumers {
				handlers.Consumers = append(handlers.Consumers, binding.Consumer{
					Name: name, Inbox: member{name: name, db: db},
				})
			}
			return stores.Opened{Store: db, Handlers: handlers}, nil
		},
	})
	s := New(Config{
		Config: c, Logger: slog.New(slog.DiscardHandler), Check: func(*Handle) error { return nil },
		Measure: func(context.Context, *Store) func(context.Context) error { return nil },
	})
	closeStores, err := s.Start(d.Context(), new(labels))
	if err != nil {
		d.Fatal(err)
	}
	var routers []*Router
	for _, name := range consumers {
		routers = append(routers, s.Router(member{name: name}))
	}
	roster := presence.NewRoster("", routers)
	r := release{roster: roster, router: routers[0], ready: make(chan struct{})}
	r.roster.DelayReadiness(env.With(d.Context(), env.Env{Readiness: r}))
	ctx, cancel := context.WithCancel(d.Context())
	var running sync.WaitGroup
	running.Go(func() { r.roster.Run(ctx) })
	r.stop = sync.OnceFunc(func() { cancel(); running.Wait(); closeStores() })
	d.Cleanup(r.stop)
	return r
}

// expect delivers an event for the consumer mail as a webhook receiver does.
func (d *deployment) expect(r release, store string, accepted bool) {
	d.Helper()
	m := &outbox.Message{Type: "mail", Headers: map[string]string{eventstore.HeaderStore: store}}
	err := r.roster.Check(d.Context(), m)
	if err == nil {
		_, err = r.router.Handle(r.roster.Guard(d.Context(), m), m)
	}
	if accepted && err != nil || !accepted && !errors.Is(err, presence.ErrIncomplete) {
		d.Fatalf("an event of the store %s: got %v, want accepted = %t", store, err, accepted)
	}
}

func TestNewConsumerIsFoundWhicheverStoresTheReleasesShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{T: t}
		old := d.start("a b c x y", "stock")
		time.Sleep(3 * time.Minute)
		d.expect(old, "x", true)
		next := d.start("0 1 2 x y", "stock", "mail")
		d.expect(next, "x", true)
		d.expect(old, "x", false) // its successor
		for range 100 {           // an idle canary
			time.Sleep(37 * time.Second)
			for _, store := range []string{"a", "0", "not a name"} {
				d.expect(old, store, false)
			}
			d.database("x").reports.Clear() // a crash
		}
		next.stop()
		time.Sleep(150 * time.Second)
		for _, store := range []string{"a", "x", "y"} {
			d.expect(old, store, true)
		}
		if polls := d.database("x").polls.Load() + d.database("y").polls.Load(); polls > 60 {
			t.Errorf("%d polls in half an hour", polls)
		}
	})
}

func TestOldReplicaLearnsOfANewConsumerWithoutTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{T: t}
		old := d.start("a x", "stock")
		time.Sleep(5 * time.Second)
		d.start("0 x", "stock", "mail")
		m := &outbox.Message{Type: "mail", Headers: map[string]string{eventstore.HeaderStore: "0"}}
		if _, err := old.router.Handle(old.roster.Guard(t.Context(), m), m); err == nil {
			t.Error("ignored an event of a store that only the new release lists")
		}
		time.Sleep(5 * time.Second)
		d.expect(old, "not a name", false)
	})
}

func TestRollbackPollsAnIdleStoreBeforeItAcceptsAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{T: t}
		next := d.start("0 x", "stock", "mail")
		time.Sleep(5 * time.Minute)
		old := d.start("a x", "stock")
		d.expect(old, "x", false)
		time.Sleep(5 * time.Minute)
		d.expect(old, "x", false)
		next.stop()
		time.Sleep(2 * time.Minute)
		d.expect(old, "x", true)
	})
}

func TestNewReplicaIsReadyOnlyOnceOldOnesRefuseItsEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{T: t}
		d.database("down").broken.Store(true)
		old := d.start("a down x", "stock")
		<-old.ready
		next := d.start("0 down x", "stock", "mail")
		m := &outbox.Message{Type: "mail", Headers: map[string]string{eventstore.HeaderStore: "x"}}
		for { // which keeps the old replica's view recent
			select {
			case <-next.ready:
				d.expect(old, "x", false)
				return
			case <-time.After(50 * time.Millisecond):
				_, _ = old.router.Handle(old.roster.Guard(t.Context(), m), m)
			}
		}
	})
}

// Starting implements env.Readiness.
func (r release) Starting(string) func() { return func() { close(r.ready) } }

package simulator

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	consumer      = "witness"
	relayAttempts = 8 // fewer than by default, so that plans meet dead letters
)

// replica is a process of the service.
type replica struct {
	place   int
	release versions
	stop    context.CancelFunc
	alive   context.Context // ends with a crash, after which nothing reaches a database or broker
	crash   context.CancelFunc
	gauges  sync.Map // from a metric's name and labels to its last measurement
	// beforeCommit is set if the process is an operator's command, whose only fault is its crash.
	beforeCommit func()
}

func (r *replica) Observe(m metrics.Measurement) {
	if m.Kind == metrics.Gauge {
		r.gauges.Store(fmt.Sprint(m.Name, m.LabelValues), m)
	}
}

// replica returns the replica that was last started in a place.
func (w *world) replica(place int) *replica {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.replicas[place]
}

// crash cuts a replica off at once, and starts another in its place.
func (w *world) crash(r *replica) {
	w.upset(0)
	var wasAlive bool
	w.locked(func() {
		// If a member dies during a rebalance, kfake waits for it until the rebalance times out,
		// and starts that timeout again whenever a member joins.
		if w.crashed && !w.Local && w.Replicas > 1 {
			w.calm = latest(w.calm, time.Now().Add(2*recovery))
		}
		w.crashed, wasAlive = true, r.alive.Err() == nil
		r.crash()
	})
	if wasAlive && w.replica(r.place) == r {
		w.start(r.place, r.release)
	}
}

// start runs a replica in the given place, and shuts down the one that was there.
func (w *world) start(place int, release versions) { w.startWith(place, release, service.Run) }

func (w *world) startWith(
	place int, release versions, run func(context.Context, service.Config) error,
) {
	if old := w.replica(place); old != nil {
		old.stop()
	}
	r := &replica{place: place, release: release}
	r.alive, r.crash = context.WithCancel(w.ctx)
	var ctx context.Context
	ctx, r.stop = context.WithCancel(withTenant(r.alive, "no work may inherit this"))
	config := w.workload.config(r)
	config.Metrics, config.CheckLogin = r, w.checkLogin
	w.locked(func() {
		w.replicas[place], w.running = r, append(w.running, r)
		for _, e := range w.events {
			w.noteReleases(e)
		}
	})
	w.background.Go(func() {
		// The replicas share a process id, so only their start times tell their reports apart.
		w.pass(time.Duration(place) * time.Microsecond)
		err := run(ctx, config)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.running = slices.DeleteFunc(w.running, func(other *replica) bool { return other == r })
		if ctx.Err() == nil {
			w.fail("running", "a replica ended: %v", err)
		}
	})
}

// config returns the configuration of a replica, or of the operator's commands if r is nil.
func (w *world) config(r *replica) service.Config {
	c := service.Config{Logger: w.log}
	c.Subscriber.HandleTimeout, c.Subscriber.MaxWaiting = w.HandleTimeout, w.MaxWaiting
	c.Subscriber.MaxRetryDelay, c.Relay.MaxRetryDelay = w.MaxRetryDelay, w.MaxRetryDelay
	c.Relay.MaxAttempts, c.Subscriber.Concurrency = relayAttempts, w.concurrency
	if !w.simulated { // the default delays could outlast the wait for the end of a run
		c.Subscriber.MaxRetryDelay, c.Relay.MaxRetryDelay = 2*tick, 2*tick
		c.Relay.Lease, c.Subscriber.DrainTimeout = 6*time.Second, 2*time.Second
	}
	c.Transport = w.transport(r)
	isIntercepted := w.Refusals || w.Emits || w.LosesTail
	if kafka, ok := c.Transport.(*outboxkafka.Transport); ok && isIntercepted {
		c.Transport = refusingTransport{kafka, w, w.refusalOf}
	} else if w.Emits {
		c.Transport = echoingTransport{c.Transport.(*outboxlocal.Transport), w}
	}
	if w.Stores == 1 {
		s := w.databases[0].store
		if r != nil {
			s = w.openStore(w.databases[0], r)
			w.useMiddleware(s)
		}
		c.Store, c.Handlers = s, w.bind(s, r)
		return c
	}
	var list []stores.Location
	for _, d := range w.databases {
		list = append(list, stores.Location{Name: d.name, URL: w.link(d, r)})
	}
	c.Handlers = w.bind(w.databases[0].store, r)
	c.Stores = &stores.Config{
		List: func(context.Context) ([]stores.Location, error) { return w.listFor(r, list), nil },
		Open: func(_ context.Context, d *stores.Database) (stores.Opened, error) {
			s, err := w.newStore(w, d.URL, d)
			if err != nil {
				return stores.Opened{}, err
			}
			w.useMiddleware(s)
			return stores.Opened{Store: s, Handlers: w.bind(s, r)}, nil
		},
	}
	return c
}

// transport returns the transport of a replica, or of the operator's commands if r is nil.
func (w *world) transport(r *replica) transport.Transport {
	if w.Local {
		return outboxlocal.NewTransport(outboxlocal.TransportConfig{
			Publisher: outboxlocal.PublisherConfig{Independent: w.Independent, Logger: w.log},
		})
	}
	login := kgo.SASL(brokerLogin.AsMechanism())
	return outboxkafka.NewTransport(
		[]kgo.Opt{kgo.SeedBrokers(w.brokers...), kgo.Dialer(w.dialer(r)), login},
		outboxkafka.TransportConfig{Partitions: 2})
}

// link returns the name under which a replica, or the operator if r is nil, opens a database.
func (w *world) link(d *database, r *replica) (name string) {
	l := &link{address: d.address}
	if r != nil && r.beforeCommit != nil {
		never := func() bool { return false }
		l.readOnly, l.rejects = never, never
		l.down = func() bool { return r.alive.Err() != nil }
		l.losesCommit = func() bool {
			r.beforeCommit()
			return false
		}
	} else if r != nil {
		l.readOnly = d.readOnly.active
		l.down = func() bool { return r.alive.Err() != nil || d.outage.active() && !l.readOnly() }
		l.rejects = w.databaseRejects.active
		l.losesCommit = w.lostCommits.strikes
	}
	name = uuid.NewString()
	links.Store(name, l)
	w.t.Cleanup(func() { links.Delete(name) })
	return name
}

// openStore returns a store of a replica, or of the operator if r is nil, with a pool of its own.
func (w *world) openStore(d *database, r *replica) store {
	s, err := w.newStore(w, w.link(d, r), nil)
	must(w.t, err)
	return s
}

func (w *world) pool(link string) *sql.DB {
	db, err := sql.Open("simulator", link)
	must(w.t, err)
	w.t.Cleanup(func() { _ = db.Close() })
	db.SetMaxIdleConns(4)
	return db
}

func (w *world) dialer(r *replica) func(context.Context, string, string) (net.Conn, error) {
	if r == nil {
		return w.network.DialContext
	}
	// In real time, a crashed replica leaves its group, since Kafka would wait 45 s for it.
	down := func() bool { return w.simulated && r.alive.Err() != nil || w.brokerOutage.active() }
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if down() {
			return nil, &net.OpError{Op: "dial", Net: network, Err: errLost}
		}
		conn, err := w.network.DialContext(ctx, network, address)
		return serverConn{conn, down, func([]byte) bool { return w.lostReplies.strikes() }}, err
	}
}

var policies = map[string]inbox.Policy{
	"park": inbox.PolicyPark, "block": inbox.PolicyBlock, "hold": inbox.PolicyDefault,
	"wait": inbox.PolicyWait, "ignore": inbox.PolicyIgnore,
}

// bind does the work of generated code.
func (w *world) bind(s store, r *replica) binding.Set {
	r = cmp.Or(r, &replica{release: both})
	if onPgx, ok := s.(inbox.Store[pgx.Tx]); ok {
		return bind(w, onPgx, r)
	}
	return bind(w, s.(inbox.Store[*sql.Tx]), r)
}

// bind returns the consumer of a replica's release. A route for an older version stands for a lift.
func bind[Tx any](w *world, s inbox.Store[Tx], r *replica) binding.Set {
	type payload = sqlite.ThingHappenedV1
	type events = []inbox.Delivered[payload]
	route := func(ctx context.Context, raw Tx, m *outbox.Message, e payload) error {
		tx := handlerTx{wrap(raw), s.(store), atomicallyOf(s)}
		if w.Set == 0 {
			return w.handle(ctx, r, tx, events{{Event: e, Message: m, Context: ctx}})
		}
		return inbox.JoinSet(ctx, m, e,
			func(ctx context.Context, all events) error { return w.handle(ctx, r, tx, all) })
	}
	routes := map[string]inbox.Route[Tx]{}
	for _, t := range types {
		if r.release&versions(t.Version) != 0 {
			routes[t.String()] = inbox.RouteTo(route)
		}
	}
	routes[strayType.String()] = inbox.RouteTo(route)
	set := binding.Set{Service: sqlite.Service, Types: append(slices.Clone(types), strayType)}
	config := inbox.Config{
		Catalogue: inbox.Catalogue{Service: sqlite.Service, Types: set.Types},
		Topics:    []string{types[0].Topic, strayType.Topic},
		Batch:     w.Batch, Set: w.Set, Retention: w.Retention,
		MaxAttempts: w.MaxAttempts, OnFailure: policies[w.OnFailure], Unknown: policies[w.Unknown],
		CancelSlowAfter: w.CancelSlowAfter, Propagate: propagated,
	}
	if w.Emits {
		set.Types = append(slices.Clone(set.Types), echoType)
	}
	witness := inbox.New(consumer, s, routes).Configure(config)
	if w.Wrapped {
		witness.Use(inbox.Timeout(cmp.Or(w.HandleTimeout, 5*time.Minute) * 3 / 4))
	}
	set.AddConsumer(consumer, "Witness", true, witness)
	if w.Local && w.Refusals {
		set.AddConsumer(bystander, "Bystander", true, newBystander(w, s, config))
	}
	return set
}

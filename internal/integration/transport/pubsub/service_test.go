//go:build servers

package pubsub_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc/codes"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestFailingKeyWaitsInTheDatabase(t *testing.T) {
	w := openEmpty(t)
	transporttest.New(t, measured{w.transport(), w}, topic).ExpectIsolation(25)
}

// measured is a transport whose subscribers report the double's backlog as their lag.
type measured struct {
	transport.Transport
	w *world
}

func (m measured) Subscriber(
	ctx context.Context, t transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	s, err := m.Transport.Subscriber(ctx, t, c, config)
	return measuredSubscriber{s, m.w}, err
}

type measuredSubscriber struct {
	transport.Subscriber
	w *world
}

func (s measuredSubscriber) Lag(context.Context) (int64, error) {
	return int64(s.w.backlog()), nil
}

// payments is a running service with one SQLite store for each tenant.
type payments struct {
	*world
	stores   map[string]*events.Store
	applied  sync.Map // store and charge
	failing  sync.Map // the stores whose handlers fail, and whether one has done so
	observed sync.Map // the last value of each metric
}

func startPayments(t *testing.T, tenants ...string) *payments {
	p := &payments{world: openEmpty(t), stores: map[string]*events.Store{}}
	var list []stores.Location
	for _, name := range tenants {
		url := "file:" + filepath.Join(memdir.New(t), "db") + "?_txlock=immediate" +
			"&_pragma=busy_timeout(180000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)"
		db, err := sql.Open("sqlite", url)
		p.must(err)
		t.Cleanup(func() { _ = db.Close() })
		_, err = db.Exec(fixtures.Schema("sqlite/payments"))
		p.must(err)
		p.stores[name] = events.NewStore(db)
		list = append(list, stores.Location{Name: name, URL: url})
	}
	servicetest.Start(t, service.Config{
		Transport: p.transport(), Metrics: p, Roles: []string{"relay", "consume"},
		Handlers:   p.bind(new(events.Store), ""),
		Subscriber: subscribe.Config{MaxRetryDelay: time.Second},
		Stores: &stores.Config{
			PollInterval: 100 * time.Millisecond,
			List:         func(context.Context) ([]stores.Location, error) { return list, nil },
			Open: func(_ context.Context, d *stores.Database) (stores.Opened, error) {
				db, err := d.OpenDB("sqlite")
				if err != nil {
					return stores.Opened{}, err
				}
				store := events.NewStore(db)
				return stores.Opened{Store: store, Handlers: p.bind(store, d.Name)}, nil
			},
		},
	})
	return p
}

func (p *payments) bind(store *events.Store, name string) binding.Set {
	return events.Handlers{
		Capturer: capturer{p, name}, Elsewhere: []string{"Billing", "Mail", "Chores", "API"},
	}.Bind(store)
}

type capturer struct {
	*payments
	store string
}

func (c capturer) HandleChargeCreatedV1(
	_ context.Context, _ events.CapturerTx, e events.ChargeCreatedV1,
) error {
	if _, fails := c.failing.Load(c.store); fails {
		c.failing.CompareAndSwap(c.store, false, true)
		return errors.New("not yet")
	}
	c.applied.Store(fmt.Sprint(c.store, e.ChargeID), true)
	return nil
}

func (p *payments) Observe(m metrics.Measurement) { p.observed.Store(m.Metric, m.Value) }

func (p *payments) awaitGauge(m *metrics.Metric, want float64) {
	p.Helper()
	eventually.Equal(p, m.Name, func() any {
		got, _ := p.observed.Load(m)
		return got
	}, any(want))
}

// enqueue returns a function that reports whether the store has applied the charge's event.
func (p *payments) enqueue(store string, charge uuid.UUID) (isApplied func() bool) {
	p.Helper()
	s := p.stores[store]
	p.must(s.Transact(p.Context(), func(tx *sql.Tx) error {
		e := events.ChargeCreatedV1{ChargeID: charge}
		_, err := s.EnqueueChargeCreatedV1(p.Context(), tx, e)
		return err
	}))
	return func() bool {
		_, applied := p.applied.Load(fmt.Sprint(store, charge))
		return applied
	}
}

func TestFailingStoreDoesNotHoldUpTheSameKeyOfAnother(t *testing.T) {
	p, charge := startPayments(t, "a", "b"), uuid.New()
	p.failing.Store("a", false)
	inA := p.enqueue("a", charge)
	eventually.True(t, "a failure in store a", func() bool {
		hasFailed, _ := p.failing.Load("a")
		return hasFailed.(bool)
	})
	eventually.True(t, "the event of store b", p.enqueue("b", charge))
	p.failing.Delete("a")
	eventually.True(t, "the event of store a", inA)
}

func TestPausedConsumerLeavesItsMessagesWithPubSub(t *testing.T) {
	p := startPayments(t, "a")
	eventually.True(t, "the first event", p.enqueue("a", uuid.New()))
	p.awaitGauge(metric.ConsumerConnected, 1)
	consumer := events.NewCapturer(p.stores["a"], nil)
	p.must(consumer.SetPaused(t.Context(), true))
	p.awaitGauge(metric.ConsumerPaused, 1)
	isApplied := p.enqueue("a", uuid.New())
	name := "projects/test/subscriptions/" +
		transport.Topology{Service: events.Service}.Group(transport.Consumer{Name: "capturer"}) +
		"~" + events.ChargeCreatedV1{}.EventType().Topic
	eventually.Equal(t, "the backlog", func() int { return p.server.Backlog(name) }, 1)
	if isApplied() {
		t.Error("the paused consumer applied an event")
	}
	p.must(consumer.SetPaused(t.Context(), false))
	eventually.True(t, "the event after the pause", isApplied)
}

func TestServiceReportsAnOutageWithoutALag(t *testing.T) {
	p := startPayments(t, "a")
	p.awaitGauge(metric.ConsumerConnected, 1)
	p.refuse("Pull", codes.ResourceExhausted, "quota exceeded")
	p.awaitGauge(metric.ConsumerConnected, 0)
	p.server.Intercept(nil)
	p.awaitGauge(metric.ConsumerConnected, 1)
	if lag, found := p.observed.Load(metric.Lag); found {
		t.Errorf("got the lag %v, want none", lag)
	}
}

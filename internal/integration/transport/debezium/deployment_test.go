//go:build servers

package debezium_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/captured/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// deployment is a world with Kafka, Kafka Connect and two consumers.
type deployment struct {
	*world
	brokers  []kgo.Opt
	connect  *apachekafka.Connect
	config   map[string]string
	enqueued atomic.Int64 // by load
	received sync.Map     // the witness's messages, by id
}

func deploy(t *testing.T) *deployment {
	kafka := apachekafka.Shared(t)
	d := &deployment{world: &world{T: t}, brokers: []kgo.Opt{kgo.SeedBrokers(kafka.Addresses()...)}}
	server, err := postgresenv.Start(t.Context(), postgresenv.Config{
		Settings: map[string]string{"wal_level": "logical", "max_wal_senders": "4"},
	})
	d.must(err)
	t.Cleanup(func() { d.must(server.Stop()) })
	db, err := server.CreateDatabase(t.Context())
	d.must(err)
	pool, err := pgxpool.New(t.Context(), db.URL+"&pool_max_conns=12")
	d.must(err)
	t.Cleanup(pool.Close)
	d.world = newWorld(t, pool)
	d.exec(`CREATE TABLE effect (at serial, consumer text, id uuid, key text, n bigint);
		CREATE ROLE debezium LOGIN REPLICATION PASSWORD 'test';
		GRANT USAGE ON SCHEMA shop TO debezium; GRANT SELECT ON shop.app_outbox TO debezium`)
	d.must(transporttest.EnsureTopics(t.Context(), d.transport(),
		"things", "stray-things.v1", d.store.HeartbeatTopic()))
	d.config, err = apachekafka.ConnectorConfig(fixtures.Connector, db.URL)
	d.must(err)
	d.config["database.user"], d.config["database.password"] = "debezium", "test"
	d.config["heartbeat.interval.ms"] = "500"
	d.connect, err = kafka.StartConnect(t.Context(), apachekafka.Config{})
	d.must(err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.connect.Log())
		}
		d.must(d.connect.Close())
	})
	d.consume("witness")
	d.consume("bystander")
	return d
}

// switchToExactlyOnce replaces the standalone worker, and creates the connector without offsets.
func (d *deployment) switchToExactlyOnce() {
	kafka := apachekafka.Shared(d.T)
	worker, err := kafka.StartExactlyOnceConnect(d.Context(), apachekafka.Config{})
	d.must(err)
	d.connect, worker = worker, d.connect
	d.must(worker.Close())
	d.config["exactly.once.support"] = "required"
	d.call("PUT", "/config", d.config)
}

func (d *deployment) consume(name string) {
	route := func(ctx context.Context, tx pgx.Tx, m *outbox.Message) error {
		if name == "witness" {
			d.received.Store(m.ID, *m)
		}
		_, err := tx.Exec(ctx, `INSERT INTO effect (consumer, id, key, n)
			VALUES ($1, $2, $3, ($4::json ->> 'n')::bigint)`, name, m.ID, m.Key, m.Payload)
		return err
	}
	group := transporttest.Group{Name: name, Topics: []string{"things", "stray-things.v1"}}
	s, err := group.Subscribe(d.transport(),
		inbox.New(name, d.store, map[string]inbox.Route[pgx.Tx]{
			"thing.happened@1": route, "thing.happened@2": route, "stray.happened@1": route,
		}), subscribe.Config{Logger: d.log})
	d.must(err)
	servicetest.Go(d, s.Run)
}

func (d *deployment) transport() *outboxkafka.Transport {
	return outboxkafka.NewTransport(d.brokers, outboxkafka.TransportConfig{Partitions: 3})
}

func (d *deployment) startRelay() (stop func()) {
	p, err := transporttest.OpenClosingPublisher(d.transport())
	d.must(err)
	d.Cleanup(p.Close)
	return d.relay(p)
}

func (d *deployment) startSweeper() (stop func()) {
	s, err := outboxkafka.NewSweeper(d.brokers, outboxkafka.SweeperConfig{Group: "sweeper"})
	d.must(err)
	d.Cleanup(s.Close)
	d.publisher = func(context.Context) (outbox.Publisher, error) { return s, nil }
	return d.relay(s)
}

// load commits numbered events, alternating between INSERT and COPY, until ctx is done.
func (d *deployment) load(ctx context.Context) error {
	for round := 0; ctx.Err() == nil; round++ {
		batch := make([]events.Event, 1+round%2*16)
		for i := range batch {
			n := d.enqueued.Load() + int64(i)
			batch[i] = events.ThingHappenedV1{Entity: fmt.Sprint("load ", n%7), N: n}
		}
		ctx := context.WithoutCancel(ctx)
		if err := pgx.BeginFunc(ctx, d.pool, func(tx pgx.Tx) error {
			_, err := d.store.Enqueue(ctx, tx, batch...)
			return err
		}); err != nil {
			return err
		}
		d.enqueued.Add(int64(len(batch)))
		time.Sleep(tier.Size[time.Duration](600, 200) * time.Millisecond) // sets the rate
	}
	return nil
}

// awaitLoad waits until more events are committed, and returns the total.
func (d *deployment) awaitLoad() int {
	target := d.enqueued.Load() + tier.Size[int64](20, 50)
	eventually.True(d, "more events", func() bool { return d.enqueued.Load() >= target })
	return int(target)
}

// awaitFlow waits until new events are published and settled.
func (d *deployment) awaitFlow(stage string) {
	d.Helper()
	target := d.awaitLoad()
	eventually.True(d, stage, func() bool {
		if status := d.status(); strings.Contains(status, "FAILED") {
			d.Fatalf("%s: %s", stage, status)
		}
		return d.count("shop.app_outbox_sent WHERE key LIKE 'load%'") >= target
	})
	d.log.Info("events flow", "stage", stage, "events", target)
}

func (d *deployment) status() string {
	text, err := d.connect.Call(d.Context(), "GET", "/connectors?expand=status", nil)
	d.must(err)
	return text
}

func (d *deployment) call(method, path string, config map[string]string) {
	d.Helper()
	var err error
	eventually.True(d, "the end of a rebalance", func() bool {
		_, err = d.connect.Call(d.Context(), method, "/connectors/"+d.config["name"]+path, config)
		return err == nil || !strings.Contains(err.Error(), "409 Conflict")
	})
	d.must(err)
}

func (d *deployment) stop() {
	d.call("PUT", "/stop", nil)
	eventually.True(d, "the connector to stop", func() bool {
		return strings.Contains(d.status(), "STOPPED") &&
			d.count("pg_replication_slots WHERE active AND database = current_database()") == 0
	})
}

func (d *deployment) stopAndDropSlot() {
	d.stop()
	d.exec(`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
		WHERE slot_name = '` + d.config["slot.name"] + "'")
}

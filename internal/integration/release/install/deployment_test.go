//go:build unix && servers

package install_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/motoenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// brokers return the variables that name a stopped, empty broker, separated by spaces, and a
// function that starts it.
var brokers = map[string]func(*testing.T) (env string, start func() error){
	"nats": func(t *testing.T) (string, func() error) {
		server := natsenv.New(t)
		defer server.Stop()
		return "NATS_URL=" + server.URL(), server.Restart
	},
	"kafka": func(t *testing.T) (string, func() error) {
		cluster := apachekafka.New(t, 1)
		defer cluster.Stop()
		return "KAFKA_BROKERS=" + strings.Join(cluster.Addresses(), ","),
			func() error { return cluster.Restart(t.Context()) }
	},
	"rabbitmq": func(t *testing.T) (string, func() error) {
		address, start := closedProxy(t, rabbitmqenv.New(t, rabbitmqenv.Testdeps).Address())
		return "RABBITMQ_URL=" + rabbitmqenv.URL(address), start
	},
	"redis": func(t *testing.T) (string, func() error) {
		server := redisenv.New(t, redisenv.Redis)
		defer server.Kill()
		return "REDIS_URL=" + server.URL(), func() error { return server.Restart(t.Context()) }
	},
	"sqs": func(t *testing.T) (string, func() error) {
		account := motoenv.New(t).NewAccount(t)
		address, start := closedProxy(t, account.Address)
		return "SQS_EMULATOR_URL=http://" + address + " AWS_EC2_METADATA_DISABLED=true " +
			"SNS_TOPIC_PREFIX=" + account.TopicPrefix + " " + lightLoad, start
	},
}

// lightLoad reduces the load to a tenth, because moto slows down as its backlog grows.
const lightLoad = "LIGHT_LOAD=1"

func closedProxy(t *testing.T, target string) (address string, open func() error) {
	proxy := tcpproxy.New(t, "")
	return proxy.Address(), func() error {
		proxy.Lead(target)
		return nil
	}
}

func TestServersDeploysAndKillsApplyEachEventOnceInOrder(t *testing.T) {
	t.Parallel()
	s := buildServices(t)
	for broker := range brokers {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			d := deploy(t, s, broker)
			load := d.orders.start(t, s.load, "order.placed", "note.added")
			d.catchUp("a start without the broker")

			const handled = "SELECT count(*) FROM inbox_attempt WHERE consumer LIKE 'handles:%'"
			before := query[int](t, d.billing, handled)[0]
			d.roll(0, func() {
				// An imported event is skipped unless a running release handles it.
				eventually.True(t, "the new billing is running", func() bool {
					return query[int](t, d.billing, handled)[0] > before
				})
				load.stop(t, syscall.SIGKILL)
				load = d.orders.start(t, s.load, "order.placed", "note.added", "ledger.posted")
			})
			d.roll(1, func() {})
			d.catchUp("a deploy that handles another imported event")

			d.roll(0, func() {})
			d.roll(1, func() {})
			d.catchUp("a rolling restart")

			for replica := range 2 {
				for _, r := range d.roles {
					r.replicas[replica].stop(t, syscall.SIGKILL)
					r.replicas[replica] = r.start(t, r.next, r.command)
				}
				d.catchUp("a kill")
			}
			load.stop(t, syscall.SIGKILL)
			d.checkEffects()
		})
	}
}

// deployment is two services under load, with two replicas of each process.
type deployment struct {
	t               *testing.T
	orders, billing service
	roles           []*role
}

type service struct {
	shell
	db      *pgxpool.Pool
	ignores string // the event type that its consumer does not handle
}

type role struct {
	shell
	command     string
	first, next string // executables
	replicas    [2]process
}

// deploy starts all replicas and, once they are waiting for it, the broker.
func deploy(t *testing.T, s services, broker string) *deployment {
	env, startBroker := brokers[broker](t)
	env += " BROKER=" + broker
	open := func(name, ignores string) service {
		url := postgresenv.New(t).URL
		db, err := pgxpool.New(t.Context(), url)
		check(t, err)
		t.Cleanup(db.Close)
		check(t, migrate.Plain(t.Context(), db, os.DirFS(filepath.Join(s.dir, name, "migrations"))))
		_, err = db.Exec(t.Context(), `CREATE TABLE sent (n bigserial, type text, key text);
			CREATE TABLE effects (position bigserial, key text, n bigint)`)
		check(t, err)
		return service{shell{env: strings.Fields(env)}.with("DATABASE_URL=" + url), db, ignores}
	}
	orders, billing := open("orders", "ledger.posted"), open("billing", "note.added")
	d := &deployment{t, orders, billing, []*role{
		{shell: orders.shell, command: "relay", first: s.orders, next: s.orders},
		{shell: orders.shell, command: "consume", first: s.orders, next: s.orders},
		{
			shell: billing.shell, command: "consume",
			first: s.oldBilling, next: s.newBilling,
		},
	}}
	for _, r := range d.roles {
		for i := range r.replicas {
			r.replicas[i] = r.start(t, r.first, r.command)
			eventually.True(t, "a replica reports the outage", func() bool {
				return strings.Contains(r.replicas[i].log(t), "waiting for the broker")
			})
		}
	}
	check(t, startBroker())
	if broker == "rabbitmq" || broker == "sqs" { // a queue must exist before its first event
		eventually.True(t, "verify finds the topic and the queue", func() bool {
			return billing.command(t, s.oldBilling, "setup").Run() == nil &&
				billing.command(t, s.oldBilling, "verify").Run() == nil
		})
	}
	return d
}

// roll replaces one replica of each role: it starts the new process, then stops the old one.
func (d *deployment) roll(replica int, meanwhile func()) {
	var old []process
	for _, r := range d.roles {
		old = append(old, r.replicas[replica])
		r.replicas[replica] = r.start(d.t, r.next, r.command)
	}
	meanwhile()
	d.awaitLoad()
	for _, p := range old {
		p.stop(d.t, syscall.SIGTERM)
	}
}

func query[T any](t *testing.T, s service, sql string, args ...any) []T {
	t.Helper()
	rows, _ := s.db.Query(t.Context(), sql, args...)
	values, err := pgx.CollectRows(rows, pgx.RowTo[T])
	check(t, err)
	return values
}

func (d *deployment) lastSent() int {
	return query[int](d.t, d.orders, "SELECT coalesce(max(n), 0) FROM sent")[0]
}

func (d *deployment) awaitLoad() {
	more := 300
	if slices.Contains(d.orders.env, lightLoad) {
		more /= 10
	}
	target := d.lastSent() + more
	eventually.True(d.t, "more events are enqueued", func() bool { return d.lastSent() >= target })
}

// catchUp waits for more events, and then until they are applied.
func (d *deployment) catchUp(after string) {
	d.awaitLoad()
	d.t.Logf("applied %d events after %s", d.awaitEffects(after), after)
}

// awaitEffects waits until all events enqueued so far are applied, and returns the last number.
func (d *deployment) awaitEffects(after string) int {
	last := d.lastSent()
	for _, s := range []service{d.orders, d.billing} {
		want := query[int](d.t, d.orders,
			"SELECT count(*) FROM sent WHERE n <= $1 AND type <> $2", last, s.ignores)[0]
		eventually.True(d.t, "all events are applied after "+after, func() bool {
			const applied = "SELECT count(DISTINCT n) FROM effects WHERE n <= $1"
			return query[int](d.t, s, applied, last)[0] >= want
		})
	}
	return last
}

// checkEffects stops the deployment and compares each key's effects with its events.
func (d *deployment) checkEffects() {
	last := d.awaitEffects("the load")
	for _, r := range d.roles {
		for _, p := range r.replicas {
			p.stop(d.t, syscall.SIGTERM)
		}
	}
	for _, s := range []service{d.orders, d.billing} {
		want := query[string](d.t, d.orders,
			"SELECT key || ' ' || n FROM sent WHERE n <= $1 AND type <> $2 ORDER BY key, n",
			last, s.ignores)
		got := query[string](d.t, s,
			"SELECT key || ' ' || n FROM effects WHERE n <= $1 ORDER BY key, position", last)
		if diff := cmp.Diff(want, got); diff != "" {
			d.t.Errorf("effects of all types but %s (-want +got):\n%s", s.ignores, diff)
		}
	}
}

//go:build servers

package failover_test

import (
	"context"
	"net"
	"net/url"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/login/pglogin"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// The relays have the default lease, which limits each of their calls.
func TestSilentFirstHostIsPassedOver(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // which never answers
	must(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	schema := fixtures.Schema("postgresql/databasesql")
	address, err := url.Parse(postgresenv.Migrated(t, schema).URL)
	must(t, err)
	address.Host = silent.Addr().String() + "," + address.Host
	login := pglogin.Config{Variable: "FAILOVER_TEST_URL"}
	t.Setenv(login.Variable, address.String())

	pool, err := login.Pool()
	must(t, err)
	t.Cleanup(pool.Close)
	db, err := login.DB()
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })

	for _, store := range []storage.Store{events.NewStore(pool), pgsql.NewStore(db)} {
		relay, err := outbox.NewRelay(store, &outboxtest.RecordingPublisher{}, outbox.Config{})
		must(t, err)
		eventually.Succeeds(t, func() error {
			_, err := relay.RunOnce(t.Context())
			return err
		})
	}
}

// Both hosts lead to one server. Each idle connection would otherwise hang until its call ended.
func TestIdleConnectionsToASilentHostAreReplaced(t *testing.T) {
	address, err := url.Parse(postgresenv.New(t).URL)
	must(t, err)
	first := tcpproxy.New(t, address.Host)
	address.Host = first.Address() + "," + address.Host
	login := pglogin.Config{Variable: "FAILOVER_TEST_URL"}
	t.Setenv(login.Variable, address.String())

	pool, err := login.Pool()
	must(t, err)
	t.Cleanup(pool.Close)
	db, err := login.DB()
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	pings := []func(context.Context) error{pool.Ping, db.PingContext}
	for _, ping := range pings {
		must(t, ping(t.Context()))
	}

	first.Silence()
	t.Cleanup(first.Cut)
	// By then, the pgx pool's connection has also been idle for long enough to get a ping.
	eventually.Equal(t, "idle connections", func() int { return db.Stats().Idle }, 0)
	for _, ping := range pings {
		eventually.Succeeds(t, func() error { return ping(t.Context()) })
	}
}

//go:build unix && servers

package install_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

func TestServersMySQLExampleAndRelayRunAsScaffolded(t *testing.T) {
	t.Parallel()
	m := installService(t, releaseFromGit(t), t.TempDir())
	m.fromCheckout = true
	tool := generator(t, today)
	m.run(t, tool, "init", "--example", "--engine", "mysql")
	m.run(t, tool, "generate")
	m.run(t, tool, "init", "--relay", "cmd/outbox", "--broker", "nats")
	m.run(t, "go", "mod", "tidy")
	example, relay := m.build(t, "."), m.build(t, "./cmd/outbox")
	tests := m.compile(t, ".", "test", "-c", "-vet=off")

	db := mysqlenv.New(t)
	s := shell{}.with("CI=true", "DATABASE_URL="+db.DSN, "NATS_URL="+natsenv.New(t).URL())
	s.run(t, tests)
	for range 2 { // the second run finds its migrations applied
		p := s.start(t, example)
		eventually.True(t, "the order is handled", func() bool {
			return strings.Contains(p.log(t), "reserved stock for order")
		})
		p.stop(t, syscall.SIGTERM)
	}

	pool := db.Open(t)
	p := s.start(t, relay, "relay")
	eventually.True(t, "the relay has joined", func() (joined bool) {
		const query = "SELECT count(*) > 0 FROM outbox_relay WHERE expired = 0"
		check(t, pool.QueryRow(query).Scan(&joined))
		return joined
	})
	s.run(t, relay, "status")
	p.stop(t, syscall.SIGTERM)
}

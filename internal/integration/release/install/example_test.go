//go:build unix && servers

package install_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

func TestServersPostgreSQLExampleRunsOnBothDrivers(t *testing.T) {
	t.Parallel()
	git := releaseFromGit(t)
	tool := generator(t, today)
	for _, driver := range []string{"pgx", "database/sql"} {
		m := installService(t, git, t.TempDir())
		m.fromCheckout = true
		m.run(t, tool, "init", "--example", "--engine", "postgresql", "--driver", driver)
		s := shell{}.with("CI=true", "DATABASE_URL="+postgresenv.New(t).URL)
		s.run(t, m.compile(t, ".", "test", "-c", "-vet=off"))
		example := m.build(t, ".")
		for range 2 { // the second run finds its migrations applied
			p := s.start(t, example)
			eventually.True(t, "the order is handled", func() bool {
				return strings.Contains(p.log(t), "reserved stock for order")
			})
			p.stop(t, syscall.SIGTERM)
		}
	}
}

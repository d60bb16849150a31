package postgresenv

import (
	"os"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/suite"
)

// StartPrivate starts a private instance that the test may kill, restart or replicate, even if
// other tests use a container or a URL. It stops when the test ends. Without PostgreSQL's binaries
// the test is skipped, or fails if CI is set.
func StartPrivate(t testing.TB, cfg Config) *Server {
	t.Helper()
	suite.Needs(t, "PostgreSQL")
	server, err := startFirst(t.Context(), cfg, privateProviders(os.Getenv), false)
	if err != nil {
		giveUp(t, err, isCI(os.Getenv("CI")))
	}
	t.Cleanup(func() { _ = server.Stop() })
	return server
}

// privateProviders returns the providers that start binaries, or the one of them that is forced.
func privateProviders(getenv func(string) string) []provider {
	names := []string{"local", "testdeps"}
	if forced := getenv(envProvider); slices.Contains(names, forced) {
		names = []string{forced}
	}
	return slices.DeleteFunc(providers(getenv),
		func(p provider) bool { return !slices.Contains(names, p.name) })
}

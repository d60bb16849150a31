//go:build servers

package postgresenv

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

func TestNewestInstallationComesFirst(t *testing.T) {
	t.Parallel()
	got := newestFirst([]string{
		"/usr/lib/postgresql/9/bin", "/usr/lib/postgresql/17/bin", "/usr/lib/postgresql/14/bin",
	})
	want := []string{
		"/usr/lib/postgresql/17/bin", "/usr/lib/postgresql/14/bin", "/usr/lib/postgresql/9/bin",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := newestFirst([]string{
		"/x/.testdeps/pg14/bin", "/x/.testdeps/pg18/bin",
	})[0]; got != "/x/.testdeps/pg18/bin" {
		t.Errorf("first is %s, want pg18", got)
	}
}

func TestRepositoryRootIsTheRootModules(t *testing.T) {
	t.Parallel()
	root, err := process.RepositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "internal", "testenv", "go.mod")); err != nil {
		t.Errorf("%s is not the top of the repository: %v", root, err)
	}
}

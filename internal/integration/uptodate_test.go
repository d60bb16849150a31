//go:build servers

// Package integration_test checks that the repository's generated code is up to date.
package integration_test

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/executable"
)

func TestGeneratedCodeIsUpToDate(t *testing.T) {
	t.Parallel()
	var catalogues []string
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		hidden := name != ".." && strings.HasPrefix(name, ".")
		if d.IsDir() && (hidden || name == "testdata") {
			return fs.SkipDir
		}
		if name == "outbox.yaml" {
			catalogues = append(catalogues, path)
		}
		return nil
	})
	if err != nil || len(catalogues) < 3 {
		t.Fatalf("got catalogues %v and error %v, want three at least", catalogues, err)
	}
	outboxgen := executable.Outboxgen(t, ".")
	for _, catalogue := range catalogues {
		cmd := exec.CommandContext(t.Context(), outboxgen, "check", catalogue)
		cmd.Env = append(cmd.Environ(), "GOGC=800")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", catalogue, err, out)
		}
	}
}

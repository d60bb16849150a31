// Package integration_test checks that the repository's generated code is up to date.
package integration_test

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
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
		if d.IsDir() && (hidden || name == "testdata" || name == "skew") {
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
	for _, catalogue := range catalogues {
		cmd := exec.CommandContext(t.Context(), "go", "tool", "outboxgen", "check", catalogue)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", catalogue, err, out)
		}
	}
}

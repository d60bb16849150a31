package golang_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/golang"
)

// withoutAdapter drops the files that connect a catalogue to its store, for which the fixtures
// serve as golden files. The hostile case keeps outbox.gen.go, because no fixture has such names.
func withoutAdapter(name string, files []golang.File) []golang.File {
	return slices.DeleteFunc(files, func(f golang.File) bool {
		return strings.Contains(f.Path, "/internal/outboxstore/") ||
			strings.HasSuffix(f.Path, "/outbox.gen.go") && name != "hostile"
	})
}

// write replaces the golden files of a case.
func write(t *testing.T, name string, files []golang.File) {
	t.Helper()
	for _, old := range goldens(t, name) {
		if err := os.Remove(filepath.Join("testdata", name, old)); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range files {
		path := filepath.Join("testdata", name, filepath.FromSlash(f.Path))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, f.Content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// goldens returns the golden files of a case, as they are called in Emit's result.
func goldens(t *testing.T, name string) []string {
	t.Helper()
	var files []string
	for _, pattern := range []string{"*_gen_test.go", "*.gen.go", "*/*.gen.go", "*/*/*.gen.go"} {
		found, err := fs.Glob(os.DirFS(filepath.Join("testdata", name)), "events/"+pattern)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, found...)
	}
	return sorted(files)
}

func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }

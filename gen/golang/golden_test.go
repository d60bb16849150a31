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

// withoutAdapter drops the adapter's files, for which the fixtures serve as golden files.
func withoutAdapter(files []golang.File) []golang.File {
	return slices.DeleteFunc(files, func(f golang.File) bool {
		return strings.Contains(f.Path, "/internal/outboxstore/")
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
	files, err := fs.Glob(os.DirFS(filepath.Join("testdata", name)), "events/*.gen.go")
	tests, err3 := fs.Glob(os.DirFS(filepath.Join("testdata", name)), "events/*_gen_test.go")
	imported, err2 := fs.Glob(os.DirFS(filepath.Join("testdata", name)), "events/*/*.gen.go")
	if err != nil || err2 != nil || err3 != nil {
		t.Fatal(err, err2, err3)
	}
	return sorted(slices.Concat(files, imported, tests))
}

func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }

package templates_test

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"github.com/outboxgen/outboxgen/internal/runtime/store"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/templates"
)

var release = flag.Bool("release", false, "record the templates as released in "+released)

// released holds the generation of the last release, and the hash of its templates.
const released = "released.txt"

// TestChangedTemplatesRaiseTheGenerationOnce makes sure that generated code does not compile with
// the runtime of another release. Each release runs it with -release.
func TestChangedTemplatesRaiseTheGenerationOnce(t *testing.T) {
	t.Parallel()
	var want int
	var releasedSum string
	if _, err := fmt.Sscan(readFile(t, released), &want, &releasedSum); err != nil {
		t.Fatal(err)
	}
	sum := hashOfStoreTemplates(t)
	if sum != releasedSum {
		want++
	}
	for file, format := range map[string]string{
		"handshake/handshake.go.tmpl": "outbox.SupportsGenerated%d",
		"../runtime/outbox/event.go":  "const SupportsGenerated%d = true",
	} {
		if line := fmt.Sprintf(format, want); !strings.Contains(readFile(t, file), line+"\n") {
			t.Errorf("the templates are of generation %d, so %s must have: %s", want, file, line)
		}
	}
	if *release && !t.Failed() {
		if err := os.WriteFile(released, fmt.Appendln(nil, want, sum), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// hashOfStoreTemplates leaves out the scaffold, which generate does not write.
func hashOfStoreTemplates(t *testing.T) string {
	t.Helper()
	hash := sha256.New()
	for _, files := range []fs.FS{templates.FS, store.Queries} {
		err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || strings.HasPrefix(name, "scaffold/") {
				return err
			}
			text, err := fs.ReadFile(files, name)
			fmt.Fprintf(hash, "%s\n%s", name, text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

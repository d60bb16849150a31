package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/remote"
)

func TestTheExamplesFirstReviewIsShort(t *testing.T) {
	t.Parallel()
	const limit = 1150 // most of them are the migration, with its triggers and retention
	for _, engine := range catalogue.Engines() {
		dir := t.TempDir()
		git := func(args ...string) []string {
			out, err := remote.Repository(dir).Git(t.Context(), args...)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Fields(string(out))
		}
		git("init")
		err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module orders\n"), 0o600)
		env := Env{Dir: dir, Stdout: io.Discard, Stderr: t.Output()}
		code := Do(t.Context(), []string{"init", "--example", "--engine", engine}, env)
		if err != nil || code != exitOK {
			t.Fatalf("%s: got exit code %d and error %v", engine, code, err)
		}
		git("add", ".")
		lines, files := 0, git("ls-files", ":(attr:!linguist-generated)")
		for _, name := range files {
			data, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			lines += bytes.Count(data, []byte("\n"))
		}
		if lines == 0 || lines > limit {
			t.Errorf("%s: got %d lines to review, want at most %d: %q", engine, lines, limit, files)
		}
	}
}

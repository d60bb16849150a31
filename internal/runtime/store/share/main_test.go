package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCopiesAreUpToDate(t *testing.T) {
	want, err := copiesIn("..")
	if err != nil || len(want) == 0 {
		t.Fatalf("got %d copies and %v", len(want), err)
	}
	for name, text := range want {
		if got, _ := os.ReadFile(name); string(got) != text {
			t.Errorf("%s differs from its source: edit the source, and run make generate", name)
		}
	}

	found, _ := filepath.Glob("../*/*" + copySuffix)
	for _, name := range found {
		if want[name] == "" {
			t.Errorf("%s has no source: run make generate", name)
		}
	}
}

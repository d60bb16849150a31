package main

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two of the packages have the same name, so one go command cannot build both.
var samples = map[string]string{
	"a/same": `
		func TestPasses(t *testing.T) { if _, e := os.Stat("x_test.go"); e != nil { t.Fatal(e) } }
		func TestSkipped(t *testing.T) { t.Fail() }`,
	"b/same": `func TestFails(t *testing.T) { t.Fatal(os.ErrInvalid) }`,
	"exits":  `func TestExitsEarly(t *testing.T) { os.Exit(0) }`,
	"late": `
		func TestMain(m *testing.M) { m.Run(); os.Exit(1) }
		func TestPasses(t *testing.T) {}`,
}

func TestEveryBinaryRunsAndEachKindOfFailureIsReported(t *testing.T) {
	enterModule(t, samples)

	p := part{suites: []suite{{packages: "...", skip: "Skipped"}}}
	binaries, err := planBinaries(t.Context(), p, options{})
	must(t, err)
	converter, err := buildBinaries(t.Context(), t.TempDir(), p.tags(), binaries)
	must(t, err)
	var events bytes.Buffer
	failure := runAll(t.Context(), converter, binaries, &events)

	got := map[string]string{}
	for line := range bytes.Lines(events.Bytes()) {
		var e struct{ Action, Package, Test string }
		must(t, json.Unmarshal(line, &e))
		if e.Test == "" && (e.Action == "pass" || e.Action == "fail") {
			got[strings.TrimPrefix(e.Package, root)] = e.Action
		}
	}
	want := map[string]string{"a/same": "pass", "b/same": "fail", "exits": "fail", "late": "fail"}
	if !maps.Equal(got, want) {
		t.Errorf("got the results %v, want %v", got, want)
	}
	for dir, result := range want {
		isNamed := failure != nil && strings.Contains(failure.Error(), dir)
		if isNamed != (result == "fail") {
			t.Errorf("%s should %s, but the error is: %v", dir, result, failure)
		}
	}
}

// enterModule changes to a new module, which has a package with the given tests in each directory.
func enterModule(t *testing.T, packages map[string]string) {
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	write(t, "go.mod", "module "+strings.TrimSuffix(root, "/")+"\n\ngo 1.27\n")
	for dir, tests := range packages {
		write(t, dir+"/x_test.go", `package x; import ("os"; "testing"); `+tests)
	}
}

func writeScript(t *testing.T, name, commands string) {
	write(t, name, "#!/bin/sh\n"+commands+"\n")
	must(t, os.Chmod(name, 0o700))
}

func write(t *testing.T, name, text string) {
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
